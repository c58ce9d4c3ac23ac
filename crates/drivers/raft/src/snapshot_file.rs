//! Snapshot files of the metadata image: `<offset>-<epoch>.checkpoint` in the snapshot directory.
//!
//! Layout: magic, format version (u32), length of the header (u32), header (protobuf: last log id,
//! membership), the image in chunks (u32 length each, ended by a zero length), CRC-32C (u32) of
//! everything before it. All integers are big-endian.
//!
//! **Invariants**
//! - A file under its final name is complete, and both the file and its directory entry are synced.
//!   Temporary files are never read.
//! - Older snapshots are removed only after a newer one and its directory entry are synced.
//! - Every version starts with the magic and the format version, and ends with the checksum. So a
//!   newer format can be distinguished from damage.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use chronik_env::{Env, OpenMode};
use chronik_log::Damage;
use chronik_metadata::snapshot::{self, SnapshotError, SnapshotReader};
use chronik_types::{NewerFormat, Offset, newer_content};
use openraft::SnapshotMeta;
use openraft::type_config::alias::SnapshotOf;
use prost::Message;
use tokio::sync::{Notify, watch};

use crate::entry_codec::MembershipBody;
use crate::state_machine::ImageSnapshot;
use crate::type_config::{LogId, StoredMembership, TypeConfig, epoch_of, log_id, offset_of};

const MAGIC: &[u8; 8] = b"CHRKSNAP";
const FORMAT_VERSION: u32 = 1;
/// The name of the file in errors.
const NAME: &str = "the metadata snapshot";
const SUFFIX: &str = ".checkpoint";
/// Limit for reading a snapshot: larger than any image that fits in memory.
const SNAPSHOT_BYTES_MAX: u64 = 4 << 30;

pub(crate) type Snapshot = SnapshotOf<TypeConfig, ImageSnapshot>;

#[derive(Clone, PartialEq, Message)]
struct SnapshotHeader {
    #[prost(int64, optional, tag = "1")]
    offset: Option<i64>,
    #[prost(int32, tag = "2")]
    epoch: i32,
    #[prost(message, optional, tag = "3")]
    membership: Option<MembershipBody>,
    #[prost(int64, optional, tag = "4")]
    membership_offset: Option<i64>,
    #[prost(int32, tag = "5")]
    membership_epoch: i32,
}

/// The snapshot files in one directory.
#[derive(Clone)]
pub(crate) struct SnapshotFiles {
    dir: PathBuf,
    /// Log id of the newest complete file, cached so that reading it does not list the directory.
    newest: watch::Sender<Option<LogId>>,
    /// Notified when a running node cannot read the newest file.
    suspected: Arc<Notify>,
}

impl SnapshotFiles {
    pub fn new(dir: PathBuf) -> Self {
        Self { dir, newest: watch::Sender::default(), suspected: Arc::default() }
    }

    pub fn newest_written(&self) -> Option<LogId> {
        *self.newest.borrow()
    }

    /// The offset after the entries of the newest snapshot.
    pub fn end(&self) -> Offset {
        self.newest_written().map_or(Offset::ZERO, |last| offset_of(last.index).next())
    }

    /// Watches the newest snapshot. Each write is a change.
    pub fn subscribe(&self) -> watch::Receiver<Option<LogId>> {
        self.newest.subscribe()
    }

    pub fn suspect(&self) {
        self.suspected.notify_one();
    }

    pub async fn suspected(&self) {
        self.suspected.notified().await;
    }

    /// Verifies the checksum of the newest snapshot. Returns its size and its damage.
    pub async fn check(&self, env: &Env) -> io::Result<(u64, Option<Damage>)> {
        let Some(last) = self.newest_written() else { return Ok((0, None)) };
        let (env, dir) = (env.clone(), self.dir.clone());
        chronik_env::blocking(move || {
            let (name, offsets) = (file_name(&last), Offset::ZERO..offset_of(last.index).next());
            let file = dir.join(&name);
            let bytes = match env.disk.read(&file, SNAPSHOT_BYTES_MAX) {
                Ok(bytes) => bytes,
                Err(_) if list(&env, &dir)?.pop() > Some(name) => return Ok((0, None)),
                Err(error) if is_damage(&error) => Vec::new(),
                Err(error) => return Err(error),
            };
            let parts = bytes.split_last_chunk::<4>();
            let is_intact = parts
                .is_some_and(|(body, sum)| chronik_types::crc32c(body) == u32::from_be_bytes(*sum));
            let damage = Damage { file, segment: Offset::ZERO, position: 0, offsets };
            Ok((bytes.len() as u64, (!is_intact).then_some(damage)))
        })
        .await
    }

    /// The offset after the entries of the newest file, if `error` of [`Self::load_newest`] shows its damage.
    pub fn damaged_end(&self, env: &Env, error: &io::Error) -> Option<Offset> {
        let name = list(env, &self.dir).ok()?.pop().filter(|_| is_damage(error))?;
        Some(Offset(name.split_once('-')?.0.parse().ok()?).next())
    }

    /// Renames the snapshots from offset `from` on, so that they are not read again.
    pub fn set_aside(&self, env: &Env, from: Offset) -> io::Result<()> {
        let first = format!("{:020}", from.0);
        for name in list(env, &self.dir)?.into_iter().filter(|name| *name >= first) {
            env.disk.rename(&self.dir.join(&name), &self.dir.join(format!("{name}.damaged")))?;
        }
        env.disk.sync_dir(&self.dir)
    }

    /// Writes `snapshot`, syncs it and its directory, and removes older snapshots.
    pub async fn write(&self, env: &Env, snapshot: &Snapshot) -> io::Result<()> {
        let Some(last) = snapshot.meta.last_log_id else { return Ok(()) };
        let path = self.dir.join(file_name(&last));
        let (env, snapshot, dir) = (env.clone(), snapshot.clone(), self.dir.clone());
        chronik_env::blocking(move || {
            env.disk.create_dir_all_durably(&dir)?;
            env.disk.write_atomically(&path, &encode(&snapshot))?;
            for older in list(&env, &dir)?.into_iter().filter(|name| *name < file_name(&last)) {
                match env.disk.remove_file(&dir.join(older)) {
                    // Another write of a snapshot has removed it.
                    Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                    removed => removed?,
                }
            }
            Ok::<_, io::Error>(())
        })
        .await?;
        self.newest.send_modify(|newest| *newest = (*newest).max(Some(last)));
        Ok(())
    }

    /// Reads the newest snapshot, if there is one.
    pub fn load_newest(&self, env: &Env) -> io::Result<Option<Snapshot>> {
        let Some(name) = list(env, &self.dir)?.pop() else { return Ok(None) };
        let path = self.dir.join(name);
        let bytes = env.disk.read(&path, SNAPSHOT_BYTES_MAX)?;
        let snapshot = decode(Bytes::from(bytes)).map_err(|error| error.at(&path))?;
        self.newest.send_if_modified(|newest| {
            *newest = (*newest).max(snapshot.meta.last_log_id);
            false
        });
        Ok(Some(snapshot))
    }
}

/// Checks that this version knows the format of the newest snapshot. Writes nothing, and reads only the
/// headers unless they have a higher version.
///
/// # Errors
/// Only if the snapshot is intact and has a newer format. The start of the quorum reports other failures.
pub fn check_snapshot_format(env: &Env, snapshot_dir: &Path) -> io::Result<()> {
    let Some(name) = list(env, snapshot_dir).unwrap_or_default().pop() else { return Ok(()) };
    let path = snapshot_dir.join(name);
    if has_higher_version(env, &path).unwrap_or(false)
        && let Ok(bytes) = env.disk.read(&path, SNAPSHOT_BYTES_MAX)
        && let Err(error @ DecodeError::Newer(_)) = decode(bytes.into())
    {
        return Err(error.at(&path));
    }
    Ok(())
}

/// Whether the file or its image has a higher version. Does not verify the checksum.
fn has_higher_version(env: &Env, path: &Path) -> io::Result<bool> {
    let file = env.disk.open(path, OpenMode::READ)?;
    let mut numbers = file.read_bytes(8, MAGIC.len() as u64)?;
    if numbers.try_get_u32()? > FORMAT_VERSION {
        return Ok(true);
    }
    // The image follows the magic, the version, the header with its length, and the length of a chunk.
    let image_start = MAGIC.len() as u64 + 12 + u64::from(numbers.try_get_u32()?);
    let image_header = file.read_bytes(snapshot::HEADER_BYTES, image_start)?;
    Ok(SnapshotReader::default().push(&image_header).is_err_and(|error| error.is_newer()))
}

/// Why a snapshot file cannot be decoded.
enum DecodeError {
    Corrupt(String),
    /// The file is intact, and was written by a newer version.
    Newer(String),
}

impl DecodeError {
    fn corrupt(why: impl ToString) -> Self {
        Self::Corrupt(why.to_string())
    }

    fn at(self, path: &Path) -> io::Error {
        let path = path.display();
        match self {
            Self::Corrupt(why) => io::Error::new(
                io::ErrorKind::InvalidData,
                format!("metadata snapshot {path} is corrupt: {why}"),
            ),
            Self::Newer(why) => {
                io::Error::new(io::ErrorKind::Unsupported, format!("{path}: {why}"))
            }
        }
    }
}

impl From<SnapshotError> for DecodeError {
    fn from(error: SnapshotError) -> Self {
        if error.is_newer() { Self::Newer(error.to_string()) } else { Self::corrupt(error) }
    }
}

/// Whether a failed read shows that the file is corrupt, missing or unreadable.
fn is_damage(error: &io::Error) -> bool {
    /// EIO, and EBADMSG and EUCLEAN, with which filesystems report wrong checksums.
    const UNREADABLE: [i32; 3] = [5, 74, 117];
    matches!(error.kind(), io::ErrorKind::InvalidData | io::ErrorKind::NotFound)
        || error.raw_os_error().is_some_and(|code| UNREADABLE.contains(&code))
}

fn file_name(last: &LogId) -> String {
    format!("{:020}-{:010}{SUFFIX}", offset_of(last.index).0, epoch_of(last).0)
}

/// File names of the snapshots in `dir`, oldest first.
fn list(env: &Env, dir: &Path) -> io::Result<Vec<String>> {
    if !env.disk.exists(dir) {
        return Ok(Vec::new());
    }
    let mut names: Vec<_> = env
        .disk
        .read_dir(dir)?
        .into_iter()
        .map(|entry| entry.name)
        .filter(|name| name.ends_with(SUFFIX))
        .collect();
    names.sort();
    Ok(names)
}

fn encode(snapshot: &Snapshot) -> Vec<u8> {
    let meta = &snapshot.meta;
    let membership_log_id = meta.last_membership.log_id();
    let header = SnapshotHeader {
        offset: meta.last_log_id.map(|id| offset_of(id.index).0),
        epoch: meta.last_log_id.as_ref().map_or(0, |id| epoch_of(id).0),
        membership: Some(MembershipBody::from(meta.last_membership.membership())),
        membership_offset: membership_log_id.as_ref().map(|id| offset_of(id.index).0),
        membership_epoch: membership_log_id.as_ref().map_or(0, |id| epoch_of(id).0),
    };
    let header = header.encode_to_vec();
    let mut out = BytesMut::new();
    out.put_slice(MAGIC);
    out.put_u32(FORMAT_VERSION);
    out.put_u32(u32::try_from(header.len()).unwrap_or(u32::MAX));
    out.put_slice(&header);
    for chunk in snapshot::write(&snapshot.snapshot) {
        out.put_u32(u32::try_from(chunk.len()).unwrap_or(u32::MAX));
        out.put_slice(&chunk);
    }
    out.put_u32(0);
    let sum = chronik_types::crc32c(&out);
    out.put_u32(sum);
    out.into()
}

fn decode(mut bytes: Bytes) -> Result<Snapshot, DecodeError> {
    let body_len =
        bytes.len().checked_sub(4).ok_or_else(|| DecodeError::corrupt("the file is too short"))?;
    let mut tail = bytes.split_off(body_len);
    if tail.get_u32() != chronik_types::crc32c(&bytes) {
        return Err(DecodeError::corrupt("the checksum does not match"));
    }
    let magic = bytes.try_get_u64().map_err(DecodeError::corrupt)?;
    if magic.to_be_bytes() != *MAGIC {
        return Err(DecodeError::corrupt("the file does not start with the snapshot magic"));
    }
    let format = bytes.try_get_u32().map_err(DecodeError::corrupt)?;
    NewerFormat::check(NAME, format, FORMAT_VERSION)
        .map_err(|newer| DecodeError::Newer(newer.to_string()))?;
    if format != FORMAT_VERSION {
        return Err(DecodeError::Corrupt(format!("format version {format} is invalid")));
    }
    let encoded = take_chunk(&mut bytes)?;
    let header = SnapshotHeader::decode(&*encoded).map_err(DecodeError::corrupt)?;
    if header.encoded_len() != encoded.len() {
        return Err(DecodeError::Newer(newer_content(NAME, "fields")));
    }
    let mut reader = SnapshotReader::default();
    loop {
        let chunk = take_chunk(&mut bytes)?;
        if chunk.is_empty() {
            break;
        }
        reader.push(&chunk)?;
    }
    let image = reader.finish()?;
    let log_id_at = |offset: Option<i64>, epoch| {
        offset.map(|o| log_id(chronik_types::LeaderEpoch(epoch), Offset(o)))
    };
    let membership =
        header.membership.ok_or_else(|| DecodeError::corrupt("the membership is missing"))?;
    let membership = membership.try_into().map_err(DecodeError::Corrupt)?;
    let stored = StoredMembership::new(
        log_id_at(header.membership_offset, header.membership_epoch),
        membership,
    );
    Ok(Snapshot {
        meta: SnapshotMeta {
            last_log_id: log_id_at(header.offset, header.epoch),
            last_membership: stored,
        },
        snapshot: image,
    })
}

fn take_chunk(bytes: &mut Bytes) -> Result<Bytes, DecodeError> {
    let len = bytes.try_get_u32().map_err(DecodeError::corrupt)? as usize;
    if len > bytes.len() {
        return Err(DecodeError::Corrupt(format!(
            "a chunk of {len} bytes exceeds the {} bytes left in the file",
            bytes.len()
        )));
    }
    Ok(bytes.split_to(len))
}

//! Catalogs: their content, the owner of a cluster ID in the store, and the base for the collector.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::{BufMut as _, Bytes};
use chronik_config_keys::ConfigMap;
use chronik_metadata::record::{Change, RemoveMirror, TableTokenKey, TierCatalog};
use chronik_metadata::{MetadataImage, snapshot};
use chronik_types::NewerFormat;
use prost::Message as _;

use crate::mutations;
use crate::object::Damage;

const MAGIC: [u8; 7] = *b"CHRCATL";
const FORMAT: u8 = 1;
/// The collector runs when the base has advanced by the delete delay divided by this number.
const COLLECTIONS_PER_DELAY: u64 = 4;

#[derive(Clone, PartialEq, Eq, prost::Message)]
struct Header {
    #[prost(btree_map = "string, string", tag = "1")]
    defaults: ConfigMap,
}

/// The content of a catalog.
#[derive(Clone, Debug, PartialEq)]
pub struct Catalog {
    /// The values of the topic keys for a topic that sets none, on the broker that has written the
    /// catalog.
    pub defaults: ConfigMap,
    /// The metadata of the cluster, with the pointers of all partitions.
    pub image: MetadataImage,
}

impl Catalog {
    /// Encodes the catalog without the mirrors, which have the credentials of other clusters, and
    /// without the key of tokens and the sessions of the console.
    #[must_use]
    pub fn write(&self) -> Vec<Bytes> {
        let mut image = self.image.clone();
        for mirror in self.image.mirrors() {
            let removal =
                Change::RemoveMirror(RemoveMirror { name: mirror.definition.name.clone() });
            // Cannot fail, because the mirror exists.
            let _ = image.replay(&removal.into());
        }
        let _ = image.replay(&Change::TableTokenKey(TableTokenKey::default()).into());
        for removal in self.image.console_sessions().removals() {
            let _ = image.replay(&removal.into());
        }

        let header = Header { defaults: self.defaults.clone() }.encode_to_vec();
        let mut head = [&MAGIC[..], &[FORMAT]].concat();
        head.put_u32_le(u32::try_from(header.len()).unwrap_or(u32::MAX));
        head.put_u32_le(chronik_types::crc32c(&header));
        head.extend(header);
        std::iter::once(head.into()).chain(snapshot::write(&image)).collect()
    }

    /// Checks and decodes a catalog.
    ///
    /// # Errors
    /// The reason, which follows "because".
    pub fn read(bytes: &Bytes) -> Result<Self, String> {
        let (defaults, rest) = read_header(bytes).map_err(|damage| damage.to_string())?;
        let image =
            snapshot::read([bytes.slice_ref(rest)]).map_err(|error| format!("the {error}"))?;
        Ok(Self { defaults, image })
    }
}

fn read_header(bytes: &[u8]) -> Result<(ConfigMap, &[u8]), Damage> {
    let (format, rest) =
        bytes.strip_prefix(&MAGIC).and_then(<[u8]>::split_first).ok_or(Damage::Malformed)?;
    NewerFormat::check("the catalog", (*format).into(), FORMAT.into())?;

    let (length, rest) = rest.split_first_chunk().ok_or(Damage::Short)?;
    let (crc, rest) = rest.split_first_chunk().ok_or(Damage::Short)?;
    let (header, rest) =
        rest.split_at_checked(u32::from_le_bytes(*length) as usize).ok_or(Damage::Short)?;
    if chronik_types::crc32c(header) != u32::from_le_bytes(*crc) {
        return Err(Damage::Checksum);
    }
    Ok((Header::decode(header).map_err(|_| Damage::Malformed)?.defaults, rest))
}

/// Whether the cluster of this image has written the catalog, and has not deleted it.
#[must_use]
pub fn is_own(image: &MetadataImage, catalog: &TierCatalog) -> bool {
    image.catalog(catalog.number) == Some(catalog)
}

/// The newest listed catalog that another cluster with the same ID has written after the base of
/// this one.
#[must_use]
pub fn foreign<'l>(image: &MetadataImage, listed: &'l [TierCatalog]) -> Option<&'l TierCatalog> {
    let state = image.tier_state();
    listed
        .iter()
        .filter(|catalog| catalog.number >= state.first_catalog && catalog.number > state.claimed)
        .filter(|catalog| !is_own(image, catalog) && !mutations::ignore_foreign_catalog())
        .max()
}

/// The number of the next catalog.
#[must_use]
pub fn next_number(image: &MetadataImage) -> u64 {
    let last = image.catalogs().next_back().map_or(0, |last| last.number);
    last.max(image.tier_state().claimed).saturating_add(1)
}

/// The catalog for a restore: the last one, or the last one up to the time `at_ms`. `listed` must
/// be ordered by number. The number decides which is the last, because a clock can have been ahead.
#[must_use]
pub fn to_restore(listed: &[TierCatalog], at_ms: Option<i64>) -> Option<&TierCatalog> {
    // A takeover stores an earlier catalog again, with the time of that one.
    let mut times = BTreeSet::new();
    let written = listed.iter().filter(|catalog| times.insert(catalog.time_ms));
    written
        .filter(|catalog| at_ms.is_none_or(|at| catalog.time_ms <= at))
        .max_by_key(|catalog| catalog.number)
}

/// The base for the collector, if it is time to collect: the newest own catalog that is older than
/// `delay`.
#[must_use]
pub fn due_base(
    image: &MetadataImage,
    listed: &[TierCatalog],
    now_ms: i64,
    delay: Duration,
) -> Option<TierCatalog> {
    let delay_ms = i64::try_from(delay.as_millis()).unwrap_or(i64::MAX);

    // The delay starts again at a claim, which leaves time to notice a wrong one.
    let since_claim = listed.iter().filter(|catalog| catalog.number > image.tier_state().claimed);
    let old = since_claim.filter(|catalog| {
        is_own(image, catalog) && now_ms.saturating_sub(catalog.time_ms) > delay_ms
    });

    let base = old.max()?;
    let first = image.catalogs().next()?;
    let advance_ms = base.time_ms.abs_diff(first.time_ms);
    (advance_ms >= delay_ms.unsigned_abs() / COLLECTIONS_PER_DELAY).then_some(*base)
}

//! Golden files of the vote, log entries, snapshot files and messages.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use bytes::Bytes;
use chronik_env::SimDisk;
use chronik_golden::check;
use chronik_metadata::MetadataImage;
use chronik_metadata::record::{Change, ClusterId};
use chronik_peer::Message;
use chronik_types::{BrokerId, DirectoryId, LeaderEpoch, Offset, Timestamp, Uuid};
use openraft::raft::{AppendEntriesRequest, AppendError, VoteRequest, VoteResponse};
use openraft::type_config::alias::{SnapshotMetaOf, SnapshotOf};
use openraft::{EntryPayload, Membership, SnapshotMeta};

use super::support::env;
use crate::bootstrap::{DirectoryState, probe_codec};
use crate::network::messages::*;
use crate::proposal::Proposal;
use crate::snapshot_file::SnapshotFiles;
use crate::type_config::{Entry, LogId, StoredMembership, TypeConfig, Vote, log_id};
use crate::{Member, entry_codec, vote_codec};

const DIRECTORY: DirectoryId = DirectoryId(Uuid(*b"0123456789abcdef"));

fn id(term: i32, index: i64) -> LogId {
    log_id(LeaderEpoch(term), Offset(index))
}

fn membership() -> Membership<u64, Member> {
    let member =
        |promotable| Member { directory: DIRECTORY, endpoint: "host:9093".to_owned(), promotable };
    let nodes = BTreeMap::from([(2, member(true)), (3, member(false))]);
    Membership::new(vec![BTreeSet::from([2]), BTreeSet::from([2, 3])], nodes).unwrap()
}

/// One entry of each type, with the term 5 and the indexes 11 to 13.
fn entries() -> Vec<Entry> {
    let changes = EntryPayload::Normal(Proposal::from_encoded(Bytes::from_static(b"batch")));
    let payloads = [EntryPayload::Blank, changes, EntryPayload::Membership(membership())];
    payloads
        .into_iter()
        .zip(11..)
        .map(|(payload, at)| Entry { log_id: id(5, at), payload })
        .collect()
}

fn snapshot_meta() -> SnapshotMetaOf<TypeConfig> {
    let last_membership = StoredMembership::new(Some(id(4, 10)), membership());
    SnapshotMeta { last_log_id: Some(id(5, 13)), last_membership }
}

#[test]
fn votes() {
    for (name, vote) in [("requested", Vote::new(7, 3)), ("committed", Vote::new_committed(7, 3))] {
        let bytes = vote_codec::encode(&vote);
        check("raft/vote-1", name, &bytes);
        assert_eq!(vote_codec::decode(&bytes).unwrap(), vote);
    }
}

#[test]
fn log_entries() {
    let (time, committed_end) = (Timestamp(700), Offset(8));
    for (entry, at) in entries().into_iter().zip(11..) {
        let name = match entry.payload {
            EntryPayload::Blank => "blank",
            EntryPayload::Normal(_) => "changes",
            EntryPayload::Membership(_) => "membership",
        };
        let bytes = entry_codec::encode(&entry, LeaderEpoch(5), Offset(at), time, committed_end);
        let bytes = bytes.unwrap().freeze();
        check("raft/entry-1", name, &bytes);
        let read = entry_codec::decode(&bytes).unwrap().remove(0);
        assert_eq!((read.entry, read.time, read.committed_end), (entry, time, committed_end));
    }
}

#[tokio::test]
async fn snapshot_file() {
    let mut image = MetadataImage::default();
    image.replay(&Change::ClusterId(ClusterId { cluster_id: "c".to_owned() }).into()).unwrap();
    let snapshot = SnapshotOf::<TypeConfig, _> { meta: snapshot_meta(), snapshot: image };
    let (env, files) = (env(&SimDisk::new(1), 1), SnapshotFiles::new("/snapshots".into()));
    files.write(&env, &snapshot).await.unwrap();
    let path = Path::new("/snapshots/00000000000000000013-0000000005.checkpoint");
    check("raft/snapshot-1", "file", &env.disk.read(path, 1 << 10).unwrap());
    let read = files.load_newest(&env).unwrap().unwrap();
    assert_eq!((read.meta, read.snapshot), (snapshot.meta, snapshot.snapshot));
}

/// The kinds of the messages that were compared with the golden file.
#[derive(Default)]
struct Samples(Vec<u16>);

impl Samples {
    /// Checks the kind, head and payload of a message, and returns it as it is received.
    fn message(&mut self, message: Message) -> Message {
        let (name, _) = kind::ALL.iter().find(|(_, kind)| *kind == message.kind).unwrap();
        self.0.push(message.kind);
        let number = self.0.iter().filter(|kind| **kind == message.kind).count();
        let bytes = [&message.kind.to_be_bytes()[..], &message.head].concat();
        check("messages/raft-1", &format!("{name} {number}"), &bytes);
        let payload = message.payload.concat();
        if !payload.is_empty() {
            check("messages/raft-1", &format!("{name} {number} payload"), &payload);
        }
        message.with_payload(vec![payload.into()])
    }

    /// Checks a message with this head, and returns the decoded head.
    fn head<H: prost::Message + Default + PartialEq>(&mut self, kind: u16, head: H) -> H {
        let decoded = decode_head(&self.message(encode_message(kind, &head)), kind).unwrap();
        assert!(decoded == head, "{kind:#06x}");
        decoded
    }

    fn probes(&mut self) {
        self.message(probe_codec::probe_request());
        let (cluster, voters) = (Uuid([7; 16]), BTreeSet::from([BrokerId(3), BrokerId(4)]));
        for state in [
            DirectoryState::Empty,
            DirectoryState::Formatted(cluster),
            DirectoryState::Member(cluster),
        ] {
            let message = self.message(probe_codec::probe_response(state, DIRECTORY, &voters));
            let read = probe_codec::decode_probe_response(&message).unwrap();
            assert_eq!((read.directory_state, read.directory), (state, DIRECTORY));
            assert_eq!(read.voters, voters);
        }
    }

    fn elections(&mut self, vote: Vote) {
        let last_log_id = Some(id(5, 13));
        let leader = Some(Vote::new_committed(6, 1));
        for (kind, leadership_transfer_from) in
            [(kind::VOTE_REQUEST, leader), (kind::PRE_VOTE_REQUEST, None)]
        {
            let request =
                VoteRequest { vote: Vote::new(7, 3), last_log_id, leadership_transfer_from };
            let read = self.head(kind, VoteRequestHead::new(DIRECTORY, &request));
            let of_other_term = read.clone().request(Some(Vote::new_committed(5, 1))).unwrap();
            assert_eq!(of_other_term.leadership_transfer_from, None);
            assert_eq!(read.request(leader).unwrap(), request);
        }
        let response = VoteResponse { vote, vote_granted: true, last_log_id };
        let read = self.head(kind::VOTE_RESPONSE, VoteResponseHead::new(&response));
        assert_eq!(read.response().unwrap(), response);

        let head = TransferRequestHead::new(DIRECTORY, &vote, 2, last_log_id.as_ref());
        let read = self.head(kind::TRANSFER_REQUEST, head);
        assert_eq!(read.parts().unwrap(), (vote, 2, last_log_id));
        self.head(kind::TRANSFER_RESPONSE, TransferResponseHead { error: "why".to_owned() });
    }

    fn joins(&mut self) {
        let (directory, endpoint) = (directory(DIRECTORY), "host:9093".to_owned());
        let leader_endpoint = endpoint.clone();
        self.head(
            kind::JOIN_REQUEST,
            JoinRequestHead { directory, endpoint, promotable: true, ..Default::default() },
        );
        let head = JoinResponseHead {
            leader: Some(3),
            leader_endpoint,
            error: "why".to_owned(),
            ..Default::default()
        };
        self.head(kind::JOIN_RESPONSE, head);
    }

    fn appends(&mut self, vote: Vote) {
        self.head(kind::APPEND_STREAM, StreamOpenHead::new(DIRECTORY, None));
        let (prev_log_id, leader_commit) = (Some(id(4, 10)), Some(id(2, 8)));
        let request = AppendEntriesRequest { vote, prev_log_id, entries: entries(), leader_commit };
        let NumberedAppend { number, suppress_success, request: read } =
            decode_append(&self.message(encode_append(9, &request, true))).unwrap();
        assert_eq!((number, suppress_success, read.vote), (9, true, vote));
        assert_eq!((read.prev_log_id, read.leader_commit), (prev_log_id, leader_commit));
        assert_eq!(read.entries, request.entries);
        for outcome in [
            Ok(prev_log_id),
            Err(AppendError::Conflict { log_id: id(4, 10), hint: None }),
            Err(AppendError::HigherVote(vote)),
        ] {
            let read = self.head(kind::APPEND_RESPONSE, AppendResponseHead::new(9, &outcome));
            assert_eq!(read.outcome().unwrap(), outcome);
        }
    }

    fn snapshots(&mut self, vote: Vote) {
        self.head(kind::SNAPSHOT_STREAM, StreamOpenHead::new(DIRECTORY, None));
        let chunk = vec![Bytes::from_static(b"image")];
        self.message(Message::new(kind::SNAPSHOT_CHUNK, Vec::new()).with_payload(chunk));
        let read = self.head(kind::SNAPSHOT_END, SnapshotEndHead::new(&vote, &snapshot_meta()));
        assert_eq!(read.parts().unwrap(), (vote, snapshot_meta()));
        let read = self.head(kind::SNAPSHOT_RESPONSE, SnapshotResponseHead::new(&vote));
        assert_eq!(read.vote().unwrap(), vote);
    }
}

#[test]
fn fields_for_abstentions_and_moves() {
    use prost::Message as _;
    let (directory, endpoint) = (directory(DIRECTORY), "host:9093".to_owned());
    let open = StreamOpenHead::new(DIRECTORY, Some((7, id(5, 13))));
    assert_eq!(open.acknowledged().unwrap(), Some((7, id(5, 13))));
    let request = JoinRequestHead {
        directory,
        endpoint,
        promotable: true,
        is_member: true,
        given_up: vec![Bytes::from_static(&[9])],
        members: vec![Bytes::from_static(&[8])],
        direct_endpoint: "d".to_owned(),
    };
    let response = JoinResponseHead {
        abstains: true,
        voters: vec![1, 2],
        is_no_voter: true,
        connect_error: "e".to_owned(),
        direct_endpoint: "d".to_owned(),
        is_duplicate: true,
        ..Default::default()
    };
    let heads = [open.encode_to_vec(), request.encode_to_vec(), response.encode_to_vec()];
    // The new fields are the last ones.
    let fields: [&[u8]; 3] = [
        &[0x12, 4, 0x08, 5, 0x10, 13, 0x18, 7],
        &[0x20, 1, 0x2a, 1, 9, 0x32, 1, 8, 0x3a, 1, b'd'],
        &[0x20, 1, 0x2a, 2, 1, 2, 0x30, 1, 0x3a, 1, b'e', 0x42, 1, b'd', 0x48, 1],
    ];
    for (head, fields) in heads.iter().zip(fields) {
        assert!(head.ends_with(fields), "{head:?}");
    }
}

#[test]
fn every_kind_of_message() {
    let (mut samples, vote) = (Samples::default(), Vote::new_committed(7, 3));
    samples.probes();
    samples.elections(vote);
    samples.joins();
    samples.appends(vote);
    samples.snapshots(vote);
    let error = samples.message(error_response("why"));
    let read = decode_head::<VoteResponseHead>(&error, kind::VOTE_RESPONSE);
    assert_eq!(read.unwrap_err().0, "why");
    for (name, kind) in kind::ALL {
        assert!(samples.0.contains(kind), "{name} has no sample");
    }
}

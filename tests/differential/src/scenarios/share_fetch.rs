//! ShareFetch and ShareAcknowledge: sessions, acknowledgements, limits and redelivery.

use chronik_protocol::api::ApiKey;
use chronik_protocol::compression::CompressionType;
use chronik_protocol::messages::*;
use chronik_types::Uuid;

use super::consumer_groups::known_topic;
use super::group_configs::configure;
use super::setup::{produce, topic, transaction_coordinator, until, versions};
use super::share_groups::{describe_offsets, enter};
use super::transactions::Producer;
use crate::batches;
use crate::mask::now_ms;
use crate::session::{Failure, Session};

type Fetch = ShareFetchRequest<'static>;
type Acknowledge = ShareAcknowledgeRequest<'static>;
/// First offset, last offset, and the types.
type Ranges<'a> = &'a [(i64, i64, &'a [i8])];

const GAP: &[i8] = &[0];
const ACCEPT: &[i8] = &[1];
const RELEASE: &[i8] = &[2];
const REJECT: &[i8] = &[3];
const RENEW: &[i8] = &[4];

/// A member that reads one partition, over a connection of its own.
#[derive(Clone, Debug)]
pub struct Reader {
    group: &'static str,
    topic_id: Uuid,
    partition: i32,
    connection: u8,
    version: i16,
    /// The epoch of its next request.
    pub epoch: i32,
}

fn batches_of(ranges: Ranges<'_>) -> Vec<AcknowledgementBatch> {
    let batch = |&(first_offset, last_offset, types): &(i64, i64, &[i8])| AcknowledgementBatch {
        first_offset,
        last_offset,
        acknowledge_types: types.to_vec(),
    };
    ranges.iter().map(batch).collect()
}

impl Reader {
    pub fn new(group: &'static str, topic_id: Uuid) -> Self {
        Self { group, topic_id, partition: 0, connection: 0, version: 2, epoch: 0 }
    }

    /// Another member.
    fn other(&self, connection: u8, partition: i32) -> Self {
        Self { connection, partition, epoch: 0, ..self.clone() }
    }

    /// A fetch that does not wait.
    pub fn fetch(&self, ranges: Ranges<'_>) -> Fetch {
        let partition = ShareFetchPartition {
            partition_index: self.partition,
            acknowledgement_batches: batches_of(ranges),
        };
        Fetch {
            group_id: Some(self.group.into()),
            member_id: Some(format!("member-{}", self.connection).into()),
            share_session_epoch: self.epoch,
            min_bytes: 1,
            max_records: 500,
            batch_size: 500,
            topics: vec![ShareFetchTopic { topic_id: self.topic_id, partitions: vec![partition] }],
            ..Default::default()
        }
    }

    /// A fetch that waits for records.
    fn wait(&self) -> Fetch {
        Fetch { max_wait_ms: 20_000, ..self.fetch(&[]) }
    }

    pub fn acknowledge(&self, ranges: Ranges<'_>) -> Acknowledge {
        let partition = AcknowledgePartition {
            partition_index: self.partition,
            acknowledgement_batches: batches_of(ranges),
        };
        let Fetch { group_id, member_id, share_session_epoch, .. } = self.fetch(&[]);
        let topics =
            vec![AcknowledgeTopic { topic_id: self.topic_id, partitions: vec![partition] }];
        Acknowledge { group_id, member_id, share_session_epoch, is_renew_ack: false, topics }
    }

    fn fetches(
        &mut self,
        s: &mut Session,
        label: &str,
        request: impl FnOnce(&Self) -> Fetch,
    ) -> Result<(), Failure> {
        s.send(self.connection, self.version, &request(self))?;
        let reply = s.receive::<Fetch>(self.connection, label, self.version)?;
        self.epoch +=
            i32::from(reply.read::<Fetch>().is_ok_and(|response| response.error_code == 0));
        Ok(())
    }

    fn acquires(&mut self, s: &mut Session, label: &str) -> Result<(), Failure> {
        self.acquires_with(s, label, |fetch| fetch)
    }

    /// Fetches until there are records. Kafka does not always end a waiting fetch when records are released, and it
    /// unlocks a partition only after the response to the previous fetch.
    fn acquires_with(
        &mut self,
        s: &mut Session,
        label: &str,
        change: impl Fn(Fetch) -> Fetch,
    ) -> Result<(), Failure> {
        until(s, label, |s| {
            let request = change(Fetch { max_wait_ms: 100, ..self.fetch(&[]) });
            s.send(self.connection, self.version, &request)?;
            let reply = s.receive::<Fetch>(self.connection, label, self.version)?;
            self.epoch += 1;
            let topics = reply.read::<Fetch>()?.responses;
            let mut partitions = topics.iter().flat_map(|topic| &topic.partitions);
            let has_records = partitions.any(|partition| !partition.acquired_records.is_empty());
            if !has_records {
                s.discard_step();
            }
            Ok(has_records)
        })
    }

    fn acknowledges(
        &mut self,
        s: &mut Session,
        label: &str,
        request: impl FnOnce(&Self) -> Acknowledge,
    ) -> Result<(), Failure> {
        s.send(self.connection, self.version, &request(self))?;
        let reply = s.receive::<Acknowledge>(self.connection, label, self.version)?;
        self.epoch +=
            i32::from(reply.read::<Acknowledge>().is_ok_and(|response| response.error_code == 0));
        Ok(())
    }

    fn lag(&self, s: &mut Session, label: &str) -> Result<(), Failure> {
        let request = describe_offsets(self.group, Some(&[(self.group, &[self.partition])]));
        s.call_for(&["lag", "error"], label, 1, &request)
    }
}

/// A group and a topic with this name. Each partition has `batches` batches of three records.
fn queue(
    s: &mut Session,
    name: &'static str,
    (partitions, batches): (usize, usize),
    configs: &[(&'static str, &'static str)],
) -> Result<Reader, Failure> {
    configure(s, name, &[configs, &[("share.auto.offset.reset", "earliest")]].concat())?;
    let topic_id = known_topic(s, name, partitions)?;
    for partition in 0..partitions as i32 {
        for _ in 0..batches {
            produce(s, name, partition, &batches::records(3, CompressionType::None))?;
        }
    }
    enter(s, name, name)?;
    Ok(Reader::new(name, topic_id))
}

/// Session epochs and invalid fields.
pub fn sessions(s: &mut Session) -> Result<(), Failure> {
    let first = queue(s, "sessions-shared", (2, 1), &[])?;
    for version in versions(ApiKey::ShareFetch) {
        let label = |text: &str| format!("{text} v{version}");
        let mut a = Reader { version, ..first.other(version as u8, i32::from(version) - 1) };
        for epoch in [1, -1, -2, 0] {
            let mut early = Reader { epoch, ..a.clone() };
            let text = label(&format!("epoch {epoch} without a session"));
            early.clone().acknowledges(s, &text, |a| a.acknowledge(&[(0, 0, ACCEPT)]))?;
            early.fetches(s, &text, |a| a.fetch(&[(0, 0, ACCEPT)]))?;
        }
        let long = "m".repeat(37);
        for text in [None, Some(""), Some(" "), Some(&*long)] {
            let text = text.map(|text| text.to_owned().into());
            let mut b = Reader { epoch: 1, ..a.clone() };
            let group = label(&format!("group {text:?}"));
            let member = label(&format!("member {text:?}"));
            b.fetches(s, &group, |b| Fetch { group_id: text.clone(), ..b.fetch(&[]) })?;
            b.fetches(s, &member, |b| Fetch { member_id: text.clone(), ..b.fetch(&[]) })?;
            b.acknowledges(s, &group, |b| Acknowledge {
                group_id: text.clone(),
                ..b.acknowledge(&[])
            })?;
            b.acknowledges(s, &member, |b| Acknowledge {
                member_id: text.clone(),
                ..b.acknowledge(&[])
            })?;
        }
        a.acquires(s, &label("opens"))?;
        a.fetches(s, &label("nothing new"), |a| Fetch { topics: Vec::new(), ..a.fetch(&[]) })?;
        for epoch in [1, 9, i32::MAX] {
            let mut wrong = Reader { epoch, ..a.clone() };
            let text = label(&format!("epoch {epoch}"));
            wrong.fetches(s, &text, |a| a.fetch(&[]))?;
            wrong.acknowledges(s, &text, |a| a.acknowledge(&[(0, 0, ACCEPT)]))?;
        }
        a.fetches(s, &label("acknowledges in a fetch"), |a| a.fetch(&[(0, 0, ACCEPT)]))?;
        a.acknowledges(s, &label("no topics"), |a| Acknowledge {
            topics: Vec::new(),
            ..a.acknowledge(&[])
        })?;
        let forgotten =
            ShareForgottenTopic { topic_id: a.topic_id, partitions: vec![a.partition, 7] };
        a.fetches(s, &label("forgets"), |a| Fetch {
            topics: Vec::new(),
            forgotten_topics_data: vec![forgotten],
            ..a.fetch(&[])
        })?;
        a.acknowledges(s, &label("acknowledges what it forgot"), |a| {
            a.acknowledge(&[(1, 1, ACCEPT)])
        })?;
        a.fetches(s, &label("adds it again"), |a| a.fetch(&[]))?;
        a.epoch = -1;
        a.clone().acknowledges(s, &label("closes"), |a| a.acknowledge(&[]))?;
        a.fetches(s, &label("closes again"), |a| a.fetch(&[]))?;
        let mut next = a.other(10 + a.connection, a.partition);
        next.acquires(s, &label("gets what the closed session had"))?;
        s.hang_up(next.connection);
        let mut last = a.other(20 + a.connection, a.partition);
        last.acquires(s, &label("gets what the closed connection had"))?;
        last.epoch = -1;
        last.fetches(s, &label("closes with a fetch"), |last| last.fetch(&[(2, 2, ACCEPT)]))?;
    }
    unknown_partitions(s, &first)
}

fn unknown_partitions(s: &mut Session, known: &Reader) -> Result<(), Failure> {
    for (label, mut reader) in [
        ("unknown topic", Reader { topic_id: Uuid([7; 16]), ..known.other(30, 0) }),
        ("zero topic", Reader { topic_id: Uuid::ZERO, ..known.other(31, 0) }),
        ("unknown partition", known.other(32, 9)),
        ("negative partition", known.other(33, -1)),
        ("unknown group", Reader { group: "no-such-queue", ..known.other(34, 0) }),
    ] {
        reader.fetches(s, label, |reader| Fetch { max_wait_ms: 500, ..reader.fetch(&[]) })?;
        reader.acknowledges(s, label, |reader| reader.acknowledge(&[(0, 0, ACCEPT)]))?;
    }
    Ok(())
}

const ACKNOWLEDGEMENTS: &[(&str, Ranges<'static>)] = &[
    ("accepts all", &[(0, 5, ACCEPT)]),
    ("releases all", &[(0, 5, RELEASE)]),
    ("rejects all", &[(0, 5, REJECT)]),
    ("gaps", &[(0, 2, GAP)]),
    ("each type", &[(0, 5, &[1, 2, 3, 0, 2, 1])]),
    ("the middle", &[(2, 3, ACCEPT)]),
    ("two ranges", &[(0, 0, RELEASE), (4, 5, ACCEPT)]),
    ("no ranges", &[]),
    ("overlapping", &[(0, 3, ACCEPT), (2, 5, RELEASE)]),
    ("one offset twice", &[(0, 2, ACCEPT), (2, 5, RELEASE)]),
    ("descending", &[(3, 5, ACCEPT), (0, 2, ACCEPT)]),
    ("reversed", &[(3, 1, ACCEPT)]),
    ("no types", &[(0, 5, &[])]),
    ("too few types", &[(0, 5, &[1, 1])]),
    ("unknown type", &[(0, 5, &[5])]),
    ("negative type", &[(0, 5, &[-1])]),
    ("renews without the flag", &[(0, 5, RENEW)]),
    ("beyond the end", &[(6, 9, ACCEPT)]),
    ("across the end", &[(3, 9, ACCEPT)]),
    ("valid, then beyond the end", &[(0, 2, RELEASE), (7, 9, ACCEPT)]),
    ("negative offsets", &[(-5, -1, ACCEPT)]),
    ("from a negative offset", &[(-1, 2, RELEASE)]),
    ("huge", &[(0, i64::MAX, ACCEPT)]),
    ("all numbers", &[(i64::MIN, i64::MAX, &[1, 1])]),
];

/// The cases of [`ACKNOWLEDGEMENTS`] after which records are available again.
const RELEASING: &[&str] = &["releases all", "each type", "two ranges"];

/// Each case on a partition of its own, of which the member has acquired the offsets 0 to 5.
pub fn acknowledgements(s: &mut Session) -> Result<(), Failure> {
    let first = queue(s, "acknowledged", (ACKNOWLEDGEMENTS.len() + 1, 2), &[])?;
    for (number, (label, ranges)) in (1..).zip(ACKNOWLEDGEMENTS) {
        let mut a = first.other(number, number.into());
        a.fetches(s, &format!("before: {label}"), Reader::wait)?;
        a.acknowledges(s, label, |a| a.acknowledge(ranges))?;
        a.lag(s, &format!("lag: {label}"))?;
        let after = format!("after: {label}");
        match RELEASING.contains(label) {
            true => a.acquires(s, &after)?,
            false => a.fetches(s, &after, |a| a.fetch(&[]))?,
        }
    }
    let mut a = first.other(100, 0);
    let mut b = first.other(101, 0);
    a.fetches(s, "a acquires", Reader::wait)?;
    b.fetches(s, "b gets nothing", |b| b.fetch(&[]))?;
    b.acknowledges(s, "b accepts the records of a", |b| b.acknowledge(&[(0, 5, ACCEPT)]))?;
    b.fetches(s, "b accepts them in a fetch", |b| b.fetch(&[(0, 5, ACCEPT)]))?;
    b.fetches(s, "b sends a reversed range in a fetch", |b| b.fetch(&[(5, 0, ACCEPT)]))?;
    for (label, ranges) in
        [("above the start", [(3, 3, ACCEPT)]), ("at the start", [(0, 0, ACCEPT)])]
    {
        a.acknowledges(s, label, |a| a.acknowledge(&ranges))?;
        a.acknowledges(s, &format!("{label} again"), |a| a.acknowledge(&ranges))?;
    }
    renewal(s, a)
}

fn renewal(s: &mut Session, mut a: Reader) -> Result<(), Failure> {
    let renew = |a: &Reader| Acknowledge { is_renew_ack: true, ..a.acknowledge(&[(1, 2, RENEW)]) };
    let in_fetch = |a: &Reader| Fetch { is_renew_ack: true, ..a.fetch(&[(1, 2, &[4, 1])]) };
    a.acknowledges(s, "renews", renew)?;
    let mut old = Reader { version: 1, ..a.clone() };
    old.acknowledges(s, "renews v1", |a| a.acknowledge(&[(1, 2, RENEW)]))?;
    a.epoch = old.epoch;
    a.fetches(s, "renews and asks for records", in_fetch)?;
    a.fetches(s, "renews in a fetch", |a| Fetch {
        max_bytes: 0,
        min_bytes: 0,
        max_records: 0,
        batch_size: 0,
        ..in_fetch(a)
    })?;
    a.acknowledges(s, "renews an accepted record", renew)?;
    let mut b = queue(s, "unrenewable", (1, 1), &[("share.renew.acknowledge.enable", "false")])?;
    b.fetches(s, "acquires without renewal", Reader::wait)?;
    b.acknowledges(s, "renewal is disabled", renew)
}

/// Limits of a fetch, each on a partition of its own with three batches.
pub fn limits(s: &mut Session) -> Result<(), Failure> {
    // Mode, records, batch size and bytes.
    let cases = [
        (0, 1, 500, i32::MAX),
        (0, 4, 500, i32::MAX),
        (1, 1, 500, i32::MAX),
        (1, 4, 500, i32::MAX),
        (0, 500, 3, i32::MAX),
        (0, 500, 4, i32::MAX),
        (1, 500, 3, i32::MAX),
        (0, 500, 0, i32::MAX),
        (0, 500, 500, 1),
        (7, 1, 500, i32::MAX),
    ];
    let first = queue(s, "limited", (cases.len(), 3), &[])?;
    for (number, (share_acquire_mode, max_records, batch_size, max_bytes)) in (0..).zip(cases) {
        let mut a = first.other(number, number.into());
        let label =
            format!("mode {share_acquire_mode}, {max_records} by {batch_size} in {max_bytes}");
        let limited =
            |request| Fetch { share_acquire_mode, max_records, batch_size, max_bytes, ..request };
        a.fetches(s, &label, |a| limited(a.wait()))?;
        let again = format!("{label} again");
        let leaves_records = share_acquire_mode <= 1 && (max_records < 9 || max_bytes == 1);
        match leaves_records {
            true => a.acquires_with(s, &again, limited)?,
            false => a.fetches(s, &again, |a| limited(a.fetch(&[])))?,
        }
    }
    let mut a = queue(s, "window", (1, 0), &[("share.partition.max.record.locks", "100")])?;
    for _ in 0..4 {
        produce(s, "window", 0, &batches::records(40, CompressionType::None))?;
    }
    a.connection = 50;
    a.fetches(s, "fills the window", Reader::wait)?;
    a.acknowledges(s, "all but the first", |a| a.acknowledge(&[(1, 99, ACCEPT)]))?;
    a.fetches(s, "the window is full", |a| a.fetch(&[]))?;
    a.acknowledges(s, "the first", |a| a.acknowledge(&[(0, 0, ACCEPT)]))?;
    a.fetches(s, "the window has moved", Reader::wait)
}

/// Delivery counts up to the limit, and the expiration of locks.
pub fn redelivery(s: &mut Session) -> Result<(), Failure> {
    let mut a = queue(s, "retried", (1, 0), &[("share.delivery.count.limit", "3")])?;
    produce(s, "retried", 0, &batches::records(1, CompressionType::None))?;
    for attempt in 1..=3 {
        a.fetches(s, &format!("attempt {attempt}"), Reader::wait)?;
        a.acknowledges(s, &format!("release {attempt}"), |a| a.acknowledge(&[(0, 0, RELEASE)]))?;
    }
    a.fetches(s, "no attempt is left", |a| a.fetch(&[]))?;
    a.lag(s, "lag without attempts")?;
    let first = queue(s, "expiring", (1, 1), &[("share.record.lock.duration.ms", "1000")])?;
    let mut a = first.other(1, 0);
    let mut b = first.other(2, 0);
    a.fetches(s, "a acquires", Reader::wait)?;
    b.fetches(s, "b waits for the expiration", Reader::wait)?;
    a.acknowledges(s, "a is late", |a| a.acknowledge(&[(0, 2, ACCEPT)]))
}

/// An aborted and a committed transaction, with both isolation levels.
pub fn isolation(s: &mut Session) -> Result<(), Failure> {
    transaction_coordinator(s)?;
    for (connection, level) in [(1, "read_committed"), (2, "read_uncommitted")] {
        let mut a =
            queue(s, level, (1, 0), &[("share.isolation.level", level)])?.other(connection, 0);
        for committed in [false, true] {
            let mut producer = Producer::start(s, level)?;
            s.prepare(3, &producer.add(3, &[(level, &[0])], false))?;
            let batch = batches::transactional(now_ms(), producer.id, producer.epoch, 2);
            let mut request = super::setup::produce_request(level, 0, &batch);
            request.transactional_id = Some(level.into());
            s.prepare(9, &request)?;
            producer.finish(s, 3, committed, level)?;
        }
        a.fetches(s, level, Reader::wait)?;
    }
    Ok(())
}

/// The records in a dead-letter topic, with and without a copy of the record.
pub fn dead_letters(s: &mut Session) -> Result<(), Failure> {
    for (name, dead, copies) in [("copied", "dlq.copied", "true"), ("named", "dlq.named", "false")]
    {
        topic(s, dead, 1, &[("errors.deadletterqueue.group.enable", "true")])?;
        let configs = [
            ("errors.deadletterqueue.topic.name", dead),
            ("errors.deadletterqueue.copy.record.enable", copies),
            ("share.delivery.count.limit", "2"),
        ];
        let mut a = queue(s, name, (1, 0), &configs)?.other(1, 0);
        for (offset, attempts) in [(0, &[REJECT][..]), (1, &[RELEASE, RELEASE])] {
            produce(s, name, 0, &batches::record(batches::T0, Some(b"k"), Some(b"v")))?;
            for kind in attempts {
                a.fetches(s, &format!("{name} {offset} acquired"), Reader::wait)?;
                a.acknowledges(s, &format!("{name} {offset} {kind:?}"), |a| {
                    a.acknowledge(&[(offset, offset, kind)])
                })?;
            }
            let partition = FetchPartition {
                fetch_offset: offset,
                partition_max_bytes: 1 << 20,
                ..Default::default()
            };
            let topics = vec![FetchTopic {
                topic: dead.into(),
                partitions: vec![partition],
                ..Default::default()
            }];
            let fetch =
                FetchRequest { max_wait_ms: 20_000, min_bytes: 1, topics, ..Default::default() };
            s.call_for(&["records", "error"], &format!("{name} {offset} is dead"), 12, &fetch)?;
        }
        s.hang_up(1);
    }
    Ok(())
}

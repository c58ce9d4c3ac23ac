//! Samples of the requests about tiered storage.

use chronik_controller::{
    AlterTier, PointerChange, PointerUpdate, Request, Response, RestoreTopic, RestoredPartitions,
    TierChange,
};
use chronik_core::control::kind;
use chronik_core::controller::forwarding::ForwardedRequest;
use chronik_metadata::record::{
    SavedState, TierCatalog, TierKind, TierPointer, TopicDefinition, TopicRestore,
};
use chronik_types::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, TopicId, TopicPartition, Uuid};

use super::{Sample, completed, sample, variant};

pub(super) fn samples(version: u32) -> Vec<Sample> {
    let tp = TopicPartition { topic_id: TopicId(Uuid([7; 16])), partition: 1 };
    let pointer = TierPointer::empty(tp, TierKind::Tiered, 2, 3);
    let updates =
        [PointerChange::Replace(Box::new(pointer.clone())), PointerChange::Start(Offset(4))];
    let part = RestoredPartitions {
        name: "t".to_owned(),
        topic_id: tp.topic_id,
        configs: vec![("k".to_owned(), "v".to_owned())],
        replication_factor: 1,
        first: 2,
        count: 3,
        leader_epoch: 4,
        pointers: vec![pointer],
    };
    let changes = [
        TierChange::Pointers(
            updates.map(|change| PointerUpdate { tp, leader_epoch: LeaderEpoch(5), change }).into(),
        ),
        TierChange::Catalog(TierCatalog { number: 1, time_ms: 2, random: 3 }),
        TierChange::Forget(1),
        TierChange::Claim(2),
        TierChange::BeginRestore(Box::default()),
        TierChange::Restore(vec![part]),
        TierChange::EndCreation,
        TierChange::Settle(vec![1]),
    ];
    let requests = changes.into_iter().map(|change| tier_sample(change, version));
    let response = completed(Response::AlterTier(Ok(())));
    requests.chain([sample(kind::FORWARDED, "AlterTier", &response, version)]).collect()
}

pub(super) fn undo_samples(version: u32) -> [Sample; 6] {
    let topic_id = TopicId(Uuid([1; 16]));
    let restore = RestoreTopic {
        name: "orders".to_owned(),
        restore: TopicRestore { source_id: topic_id.into(), ..Default::default() },
        definition: TopicDefinition { partitions: 2, ..Default::default() },
        pointers: vec![TierPointer::default()],
        catalog: 3,
        validate_only: true,
    };
    let changes = [
        TierChange::Collect(1),
        TierChange::Save(vec![SavedState { final_shards: vec![2], ..Default::default() }]),
        TierChange::EndClosing(vec![topic_id]),
        TierChange::CloseReplaced(topic_id),
        TierChange::RestoreTopic(Box::new(restore)),
        TierChange::SettleTopic { topic_id, shards: vec![1] },
    ];
    changes.map(|change| tier_sample(change, version))
}

fn tier_sample(change: TierChange, version: u32) -> Sample {
    let name = format!("AlterTier {}", variant(&change));
    let alter = AlterTier { broker_id: BrokerId(1), broker_epoch: BrokerEpoch(2), change };
    let request = Request::AlterTier(alter);
    sample(
        kind::FORWARD,
        &name,
        &ForwardedRequest { timeout_ms: 1500, acls: None, request },
        version,
    )
}

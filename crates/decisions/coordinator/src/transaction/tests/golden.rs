//! Golden files of the records of `__transaction_state`.

use chronik_golden::check;
use chronik_protocol::batch::TransactionResult::{Abort, Commit};
use chronik_types::TransactionProtocol::{V1, V2};
use chronik_types::{ProducerEpoch, ProducerId, Timestamp};

use crate::Record;
use crate::transaction::ProducerIdentity;
use crate::transaction::partition_set::PartitionSet;
use crate::transaction::record::{decode, encode};
use crate::transaction::state::{State, StoredTransaction};

#[test]
fn transaction_in_each_state() {
    let identity = |id, epoch| ProducerIdentity { id: ProducerId(id), epoch: ProducerEpoch(epoch) };
    let (none, mut some) = (PartitionSet::default(), PartitionSet::default());
    some.insert(&"topic".into(), 14);
    some.insert(&"topic".into(), 15);
    for (state, protocol, partitions) in [
        (State::Empty, V1, &none),
        (State::Ongoing, V2, &some),
        (State::Prepare(Commit), V1, &some),
        (State::Prepare(Abort), V2, &some),
        (State::Complete(Commit), V1, &none),
        (State::Complete(Abort), V2, &none),
    ] {
        let stored = StoredTransaction {
            state,
            producer: identity(6, 7),
            previous: Some(identity(8, 9)),
            next_id: Some(ProducerId(10)),
            protocol,
            timeout_ms: 11,
            partitions: partitions.clone(),
            started_at: Some(Timestamp(12)),
            updated_at: Timestamp(13),
        };
        let Record { key, value } = encode("id", Some(&stored));
        check("coordinator/transaction-1", "key", &key);
        check("coordinator/transaction-1", state.name(), value.as_ref().unwrap());
        assert_eq!(decode(&key, value.as_ref()), Ok(("id".into(), Some(stored))));
    }
}

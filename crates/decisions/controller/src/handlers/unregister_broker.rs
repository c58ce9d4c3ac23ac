//! UnregisterBroker: removes the registration of a broker.

use chronik_metadata::MetadataImage;
use chronik_metadata::record::{BrokerIdAndEpoch, Change};
use chronik_types::{BrokerId, ErrorCode};

use crate::broker_lifecycle::end_earlier_incarnation;
use crate::data_loss::{BrokerLoss, StorageLoss};
use crate::error::ApiError;
use crate::metadata_update::MetadataUpdate;
use crate::options::Options;
use crate::sessions::Sessions;

/// Handles UnregisterBroker.
pub(super) fn handle(
    options: &Options,
    sessions: &mut Sessions,
    update: &mut MetadataUpdate,
    id: BrokerId,
) -> Result<(), ApiError> {
    let Some(broker) = update.image().broker(id).cloned() else {
        return Err(ApiError::new(
            ErrorCode::BrokerIdNotRegistered,
            format!("Broker ID {id} is not currently registered"),
        ));
    };
    check_other_replicas(update.image(), id)?;
    end_earlier_incarnation(options, update, id, &BrokerLoss::new(id, StorageLoss::DeclaredLost));
    let event = BrokerIdAndEpoch { broker_id: id.0, broker_epoch: broker.epoch.0 };
    update.push(Change::UnregisterBroker(event));
    sessions.remove(id);
    Ok(())
}

/// Rejects the removal of the last replica that has all records of a partition. The broker could return only as one that
/// has lost its records.
fn check_other_replicas(image: &MetadataImage, id: BrokerId) -> Result<(), ApiError> {
    let mut last = image.partitions().filter(|(_, _, partition)| {
        let complete = if partition.isr.is_empty() { partition.elr() } else { &partition.isr };
        complete == [id]
    });
    let Some((topic, number, _)) = last.next() else { return Ok(()) };
    let others = match last.count() {
        0 => String::new(),
        count => format!(" and {count} more"),
    };
    let message = format!(
        "Broker {id} has the last in-sync replica of partition {}-{number}{others}. Move its replicas while it \
         runs. If it is lost, elect other replicas with an unclean election, or delete the topics.",
        topic.name
    );
    Err(ApiError::new(ErrorCode::InvalidRequest, message))
}

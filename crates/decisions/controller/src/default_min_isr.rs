//! The cluster's `min.insync.replicas`, and how it follows the files of the nodes.
//!
//! Eligible leader replicas depend on this key, so all nodes must use the same value. A node therefore ignores its own
//! file, and the controller stores one value for the cluster.
//!
//! **Invariants**
//! - A value that an operator has set for the cluster stays, whatever the files say.
//! - Otherwise the highest value in the files of the brokers and of the active controller applies.
//! - The value is lowered or removed only when each registered broker has reported its file.
//! - Until the upgrade is finished, a value is always stored, and never follows the files.

use chronik_metadata::record::{BrokerIds, Change, PartitionChange};
use chronik_metadata::{ConfigResource, DefaultMinIsr, ELR_FEATURE, MetadataImage, min_isr};
use chronik_types::MinIsr;

use crate::file_settings::{FileSettings, ReportedFiles, set_applied};
use crate::handlers::config_record;
use crate::metadata_update::MetadataUpdate;
use crate::options::Options;

/// Whether the cluster has stored the value 1, although no operator is known to have set it.
#[must_use]
pub fn has_implicit_minimum_of_one(image: &MetadataImage) -> bool {
    stored(image) == Some(1) && (is_from_files(image) || !image.has_current_level())
}

/// Whether a request may remove the stored value. One from the files would return at once.
pub(crate) fn can_remove(image: &MetadataImage) -> bool {
    image.has_current_level() && !is_from_files(image)
}

/// Notes that a request has changed these keys of `resource`. Its value is explicit, also if it equals that of the files.
pub(crate) fn on_request<'a>(
    update: &mut MetadataUpdate,
    resource: &ConfigResource,
    mut keys: impl Iterator<Item = &'a str>,
) {
    if *resource == ConfigResource::DefaultBroker && keys.any(|key| key == MinIsr::KEY) {
        set_applied(update, MinIsr::KEY, None);
    }
}

/// Stores what the new feature levels require.
pub(crate) fn on_new_levels(
    options: &Options,
    update: &mut MetadataUpdate,
    before: &MetadataImage,
) {
    let image = update.image().clone();
    // Earlier releases stored a 1 in each new cluster. It stays only if a file turns out to state it.
    if image.has_current_level() && has_implicit_minimum_of_one(before) {
        set_applied(update, MinIsr::KEY, Some(1));
    }
    if !has_elr(&image) {
        return;
    }

    for (resource, configs) in image.configured_resources() {
        if matches!(resource, ConfigResource::Broker(_)) && configs.contains_key(MinIsr::KEY) {
            update.push(config_record(resource, MinIsr::KEY, None));
        }
    }

    if stored(&image).is_none() {
        let stated = stated_in(FileSettings::of(options));
        if !image.has_current_level() {
            store(options, update, stated.or(Some(1)));
        } else if !has_elr(before) {
            store(options, update, stated);
        }
    }
}

/// Changes the stored value to that of the files, unless an operator has set it.
pub(crate) fn follow_files(options: &Options, files: &ReportedFiles, update: &mut MetadataUpdate) {
    let image = update.image();
    let current = stored(image);
    let is_unset = current.is_none() && image.has_current_level() && has_elr(image);
    if !is_unset && !is_from_files(image) {
        return;
    }

    let wanted = value_of_files(FileSettings::of(options), &files.of_registered(image), current);
    // The operator has not seen the minimum that a removal or the end of an upgrade brings, so it must not stop writes.
    let is_careful = wanted.is_none() || current == Some(1);
    let is_postponed = || is_careful && blocks_writes(options, image, wanted);
    if wanted != current && !is_postponed() {
        store(options, update, wanted);
    }
}

/// The value that the files ask for, in a cluster that has stored `current`.
fn value_of_files(
    of_controller: FileSettings,
    of_brokers: &[Option<FileSettings>],
    current: Option<usize>,
) -> Option<usize> {
    let reported = of_brokers.iter().flatten().copied();
    let highest = reported.clone().chain([of_controller]).filter_map(stated_in).max();
    if highest > Some(1) && highest >= current {
        return highest;
    }

    // All other values can be lower than the current one, and a broker that has not reported can be the one that states it.
    if of_brokers.is_empty() || of_brokers.contains(&None) {
        return current;
    }

    // A 1 is below the default, so one broker with an old file must not introduce it for the whole cluster.
    let is_agreed = current == Some(1) || reported.map(stated_in).all(|value| value == Some(1));
    highest.filter(|value| *value > 1 || is_agreed)
}

/// Whether a partition that accepts `acks=all` would have too few in-sync replicas with this stored value.
fn blocks_writes(options: &Options, image: &MetadataImage, value: Option<usize>) -> bool {
    let wanted = DefaultMinIsr(value.map_or(MinIsr::Unset, MinIsr::Set));
    let current = options.default_min_isr(image);
    image.partitions().any(|(topic, _, partition)| {
        let is_enough = |default: DefaultMinIsr| {
            partition.isr.len() >= min_isr::minimum(default.of(topic), partition)
        };
        is_enough(current) && !is_enough(wanted)
    })
}

/// Stores a value of the files, or removes the stored one.
fn store(options: &Options, update: &mut MetadataUpdate, value: Option<usize>) {
    if stored(update.image()) == value {
        return;
    }
    let text = value.map(|value| value.to_string());
    update.push(config_record(&ConfigResource::DefaultBroker, MinIsr::KEY, text.as_ref()));
    if update.image().has_current_level() {
        set_applied(update, MinIsr::KEY, value);
    }

    // A leader that meets the new minimum acknowledges records that the eligible replicas lack. Elsewhere they stay
    // complete, so a cluster that restarts with changed files keeps its candidates.
    let image = update.image().clone();
    let default = options.default_min_isr(&image);
    let with_eligible = image.partitions().filter(|(_, _, partition)| !partition.elr().is_empty());
    for (topic, number, partition) in with_eligible {
        if partition.isr.len() >= min_isr::minimum(default.of(topic), partition) {
            update.push(Change::PartitionChange(PartitionChange {
                topic_id: topic.id.into(),
                partition: number,
                elr: Some(BrokerIds::default()),
                ..PartitionChange::default()
            }));
        }
    }
}

fn stored(image: &MetadataImage) -> Option<usize> {
    image.configs(&ConfigResource::DefaultBroker).get(MinIsr::KEY)?.trim().parse().ok()
}

fn stated_in(file: FileSettings) -> Option<usize> {
    file.min_isr.map(|value| value as usize)
}

fn is_from_files(image: &MetadataImage) -> bool {
    let applied = image.applied_default(MinIsr::KEY);
    applied.is_some() && applied == stored(image)
}

fn has_elr(image: &MetadataImage) -> bool {
    image.feature(ELR_FEATURE) > Some(0)
}

#[cfg(test)]
mod tests;

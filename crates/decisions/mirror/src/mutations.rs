//! Mutations of this crate; see [`chronik_types::mutations`].

chronik_types::define_mutations! {
    /// The copy continues although the source has changed its history.
    skip_source_validation;
    /// The copy continues although the source has other records with the same leader epochs.
    skip_last_record_comparison;
    /// A response without batches fills the log up to the high watermark of the source.
    fill_gap_of_empty_response;
    /// The copy continues although the source can have removed tombstones and markers that it lacks.
    continue_stale_partition;
    /// A topic of the source that was created again counts as the same one.
    ignore_source_topic_id;
    /// Only the settings of a topic itself are copied, not the defaults of its brokers.
    skip_broker_defaults;
}

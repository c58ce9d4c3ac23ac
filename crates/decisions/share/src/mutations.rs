//! Mutations of this crate: bugs that are switched on to show that tests and simulations detect them.

chronik_types::define_mutations! {
    /// The start offset passes accepted records before their state is written.
    advance_start_before_write;
    /// Records between stored ranges count as completed.
    complete_gaps;
    /// Records that are acquired again after a failed write have no deadline.
    lose_lock_after_failed_write;
    /// The end of a connection closes a session that the member has since opened on another connection.
    close_session_of_new_connection;
}

#[cfg(test)]
mod tests {
    use chronik_types::mutations::is_detected_by;

    use crate::partition::model::random_calls_agree_with_one_state_per_record as model;
    use crate::sessions::tests::the_end_of_an_older_connection_does_not_close_the_new_session as sessions;

    #[test]
    fn every_mutation_is_detected() {
        for &mutation in super::ALL {
            let test = if mutation == "close_session_of_new_connection" { sessions } else { model };
            assert!(is_detected_by(mutation, test), "mutation {mutation} is not detected");
        }
    }
}

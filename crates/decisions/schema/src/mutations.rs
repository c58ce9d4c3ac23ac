//! Mutations of this crate: bugs that are switched on to show that tests detect them.

chronik_types::define_mutations! {
    /// The normalization of a Protobuf schema sorts its messages, so that records name the wrong one.
    sort_messages;
}

#[cfg(test)]
mod tests {
    use chronik_types::mutations::is_detected_by;

    use crate::protobuf::tests::a_record_names_the_same_message_in_all_forms_of_its_schema as test;

    #[test]
    fn every_mutation_is_detected() {
        for &mutation in super::ALL {
            assert!(is_detected_by(mutation, test), "mutation {mutation} is not detected");
        }
    }
}

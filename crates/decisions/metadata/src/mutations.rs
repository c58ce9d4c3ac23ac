//! Mutations of this crate; see [`chronik_types::mutations`].

chronik_types::define_mutations! {
    /// Applies a batch even if its predecessor was not applied.
    apply_gaps;
}

#[cfg(test)]
mod tests {
    use crate::replay::tests::batch_applies_only_after_its_predecessor;

    #[test]
    fn every_mutation_is_detected_by_a_test() {
        let test = batch_applies_only_after_its_predecessor;
        assert_eq!(super::ALL, ["apply_gaps"]);
        assert!(chronik_types::mutations::is_detected_by("apply_gaps", test));
    }
}

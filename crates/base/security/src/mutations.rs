//! Mutations of logins and access control; see `chronik_types::mutations`.

chronik_types::define_mutations! {
    /// Entries that deny an operation have no effect beside one that allows it.
    allow_overrides_deny;
    /// DENY of READ or another operation includes DENY of DESCRIBE.
    deny_includes_describe;
    /// `allow.everyone.if.no.acl.found` applies to resources that only have entries of other principals.
    ignore_entries_of_others;
    /// An entry with a prefix applies only to the resource with this name.
    prefix_as_literal;
    /// The removal of an entry removes the other entries of its principal for the resource.
    remove_all_entries;
    /// An entry for an IPv4 address does not match clients that connect to an IPv6 socket.
    keep_mapped_addresses;
    /// Only the part of the nonce that the server has created is compared (CVE-2024-56128).
    compare_nonce_suffix;
    /// A SCRAM login of an unknown user fails at the first message.
    reject_unknown_users_early;
    /// In mapping rules, `$1x` is the group with the name `1x`, which does not exist.
    read_group_names;
    /// Entries of groups and roles can allow, but not deny.
    ignore_denials_of_groups_and_roles;
    /// A user with the name `Group:x` has the rights of that group.
    take_user_names_as_groups;
    /// A change of a role leaves the fingerprint of the rights as it is.
    omit_roles_from_fingerprint;
    /// A connection keeps a right that it has used once.
    keep_answers_after_changes;
    /// A token with a reference to its groups counts as one without groups.
    ignore_group_overage;
}

#[cfg(test)]
mod tests {
    use chronik_types::mutations::is_detected_by;

    use crate::{acl, mapping_rules, sasl};

    #[test]
    fn every_mutation_is_detected_by_a_test() {
        let detected_by: [(&str, fn()); 14] = [
            (
                "allow_overrides_deny",
                acl::tests::a_deny_entry_has_precedence_over_all_allow_entries,
            ),
            (
                "deny_includes_describe",
                acl::tests::a_deny_entry_has_precedence_over_all_allow_entries,
            ),
            (
                "ignore_entries_of_others",
                acl::tests::a_resource_is_covered_by_the_entries_of_any_principal,
            ),
            ("prefix_as_literal", acl::tests::a_prefix_is_not_a_wildcard),
            ("remove_all_entries", acl::tests::a_removed_entry_leaves_the_others),
            (
                "keep_mapped_addresses",
                acl::tests::a_deny_entry_has_precedence_over_all_allow_entries,
            ),
            (
                "compare_nonce_suffix",
                sasl::tests::a_changed_nonce_and_repeated_messages_are_rejected,
            ),
            (
                "reject_unknown_users_early",
                sasl::tests::scram_accepts_only_the_password_of_the_user,
            ),
            ("read_group_names", mapping_rules::tests::names_are_those_of_kafka),
            (
                "ignore_denials_of_groups_and_roles",
                acl::tests::teams::a_denial_by_any_path_wins_and_is_explained,
            ),
            (
                "take_user_names_as_groups",
                acl::tests::teams::a_name_with_another_type_gains_nothing,
            ),
            (
                "omit_roles_from_fingerprint",
                acl::tests::teams::no_answer_outlives_the_removal_of_a_member,
            ),
            (
                "keep_answers_after_changes",
                acl::tests::teams::no_answer_outlives_the_removal_of_a_member,
            ),
            ("ignore_group_overage", sasl::groups_claim::tests::incomplete_groups_are_refused),
        ];
        assert!(
            super::ALL.iter().all(|mutation| detected_by.iter().any(|(name, _)| name == mutation))
        );
        for (mutation, test) in detected_by {
            test();
            assert!(is_detected_by(mutation, test), "mutation {mutation} is not detected");
        }
    }
}

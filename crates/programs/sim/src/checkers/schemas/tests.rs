//! Histories that the checker of the schema registry accepts and rejects.

use std::collections::BTreeSet;

use super::{Registry, Target, Version};
use crate::checkers::{Checked, assert_violation};

const FIRST: Version = Version { subject: "s", number: 1, id: 7, token: 100 };
const SOFT: Target = Target { subject: "s", number: Some(1), is_permanent: false };
const PERMANENT: Target = Target { is_permanent: true, ..SOFT };

/// A registration that takes 2 ms.
fn register(registry: &mut Registry, version: Version, sent: u64) -> Checked {
    registry.begin_registration(version.subject, version.token, sent);
    registry.end_registration(version.subject, version.token, sent + 2);
    registry.see(version, sent + 2)
}

/// [`FIRST`], registered at 10, and acknowledged deletions that take 2 ms.
fn deleted(deletions: &[(Target, u64)]) -> Registry {
    let mut registry = Registry::default();
    register(&mut registry, FIRST, 10).unwrap();
    for (target, sent) in deletions {
        let index = registry.begin_deletion(*target, *sent);
        registry.end_deletion(index, sent + 2, true);
    }
    registry
}

#[test]
fn an_id_has_one_text_also_after_its_deletion() {
    let mut registry = deleted(&[(PERMANENT, 20)]);
    register(&mut registry, Version { subject: "t", ..FIRST }, 30).unwrap();
    assert_eq!(registry.versions().len(), 2);
    assert_violation(registry.see_id(7, 101), "ID 7 has the texts 100 and 101");
    assert_violation(register(&mut registry, Version { token: 101, ..FIRST }, 40), "the texts");
}

#[test]
fn only_registered_texts_exist() {
    assert_violation(Registry::default().see(FIRST, 10), "was not registered");
}

#[test]
fn a_number_is_used_again_only_after_a_permanent_deletion() {
    let second = Version { id: 8, token: 101, ..FIRST };
    assert_violation(register(&mut deleted(&[(SOFT, 20)]), second, 30), "has the number of");
    register(&mut deleted(&[(PERMANENT, 20)]), second, 30).unwrap();
}

#[test]
fn a_version_is_missing_only_after_its_deletion() {
    let others = [Target { number: Some(2), ..PERMANENT }, Target { subject: "t", ..PERMANENT }];
    let registry = deleted(&[(PERMANENT, 5), (others[0], 20), (others[1], 20)]);
    assert_violation(registry.miss(FIRST), "is missing");
    assert_violation(registry.miss_id(FIRST), "is missing");
    deleted(&[(SOFT, 20)]).miss(FIRST).unwrap();
    assert_violation(deleted(&[(SOFT, 20)]).miss_id(FIRST), "the ID of");
    deleted(&[(Target { number: None, ..PERMANENT }, 20)]).miss_id(FIRST).unwrap();
}

#[test]
fn a_deletion_without_a_response_can_have_an_effect() {
    let mut registry = deleted(&[]);
    registry.begin_deletion(SOFT, 5);
    registry.miss(FIRST).unwrap();
}

#[test]
fn a_text_that_is_registered_again_can_be_deleted_under_another_number() {
    let mut registry = deleted(&[(SOFT, 20), (Target { number: Some(2), ..PERMANENT }, 40)]);
    assert_violation(registry.miss_id(FIRST), "the ID of");
    registry.begin_registration("s", 100, 30);
    registry.miss_id(FIRST).unwrap();
}

#[test]
fn the_final_content_has_all_acknowledged_changes() {
    let none = BTreeSet::new();
    let first = BTreeSet::from([FIRST]);
    deleted(&[]).check_end(&first, &first).unwrap();
    assert_violation(deleted(&[]).check_end(&none, &first), "is missing");
    deleted(&[(SOFT, 20)]).check_end(&none, &first).unwrap();
    assert_violation(deleted(&[(SOFT, 20)]).check_end(&none, &none), "the ID of");
    assert_violation(deleted(&[(SOFT, 20)]).check_end(&first, &first), "after its deletion at 20");
    assert_violation(deleted(&[(PERMANENT, 20)]).check_end(&none, &first), "after its deletion");
    // The deletion and the registration have no order.
    deleted(&[(PERMANENT, 11)]).check_end(&first, &first).unwrap();
}

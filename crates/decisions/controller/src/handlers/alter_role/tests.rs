//! Changes of roles by operators and by mirrors, and their level.

use chronik_metadata::{record, snapshot};
use chronik_types::Uuid;

use super::RoleAction::{Create, Delete, Update};
use super::*;
use crate::request::{Request, Response};
use crate::testing::Cluster;
use crate::{AlterMirror, MirrorChange};

fn alter(
    cluster: &mut Cluster,
    action: RoleAction,
    add: &[&str],
    remove: &[&str],
) -> Result<(), ErrorCode> {
    let owned = |names: &[&str]| names.iter().map(ToString::to_string).collect();
    let request =
        AlterRole { name: "pay".to_owned(), action, add: owned(add), remove: owned(remove) };
    match cluster.commit_request(Request::AlterRole(request)) {
        Response::AlterRole(result) => result.map_err(|error| error.code),
        other => panic!("{other:?}"),
    }
}

fn members(cluster: &Cluster) -> Vec<&str> {
    cluster.committed.acls().roles().members("pay")
}

fn alter_mirror(cluster: &mut Cluster, change: MirrorChange) {
    let request = AlterMirror { name: "old".to_owned(), id: Uuid::ZERO, change };
    let response = cluster.commit_request(Request::AlterMirror(request));
    assert_eq!(response, Response::AlterMirror(Ok(Vec::new())));
}

#[test]
fn a_request_succeeds_or_fails_as_a_whole() {
    let cluster = &mut Cluster::new_cluster(&[]);
    let missing = Err(ErrorCode::ResourceNotFound);
    let invalid = Err(ErrorCode::InvalidRequest);
    assert_eq!(alter(cluster, Update, &["User:a"], &[]), missing);
    assert_eq!(alter(cluster, Create, &["User:a", "Role:other"], &[]), invalid);
    assert!(cluster.committed.acls().roles().is_empty());

    alter(cluster, Create, &["User:a", "User:a"], &[]).unwrap();
    assert_eq!(alter(cluster, Update, &["Group:g"], &["User:typo"]), missing);
    assert_eq!(alter(cluster, Update, &["User:a"], &["User:a"]), invalid);
    assert_eq!(alter(cluster, Delete, &[], &["User:a"]), invalid);
    assert_eq!(members(cluster), ["User:a"]);

    alter(cluster, Update, &["Group:g"], &["User:a"]).unwrap();
    assert_eq!(members(cluster), ["Group:g"]);

    alter(cluster, Delete, &[], &[]).unwrap();
    assert_eq!(*cluster.committed.acls().roles(), Roles::default());
}

#[test]
fn a_mirror_removes_only_its_own_members_and_snapshots_keep_the_marks() {
    let cluster = &mut Cluster::new_cluster_of(1);
    let definition =
        record::Mirror { name: "old".to_owned(), copies_acls: true, ..Default::default() };
    alter_mirror(cluster, MirrorChange::Define(Box::new(definition)));

    let entries = [None, Some("User:a"), Some("User:b")]
        .map(|member| RoleEntry { role: "pay".into(), member: member.map(Arc::from) });
    let added = entries.iter().map(|entry| (entry.clone(), true));
    alter_mirror(cluster, MirrorChange::CopyRoles(added.collect()));
    assert_eq!(members(cluster), ["User:a", "User:b"]);

    let restored = snapshot::read(snapshot::write(&cluster.committed)).unwrap();
    assert_eq!(restored.acls(), cluster.committed.acls());
    assert_eq!(restored.mirror("old").unwrap().roles.len(), 3);

    alter(cluster, Update, &["User:b"], &[]).unwrap();
    let removed = entries.iter().rev().map(|entry| (entry.clone(), false));
    alter_mirror(cluster, MirrorChange::CopyRoles(removed.collect()));
    assert_eq!(members(cluster), ["User:b"]);
    assert!(cluster.committed.mirror("old").unwrap().roles.is_empty());
}

//! CreateAcls and DeleteAcls: change access control entries.

use std::collections::BTreeSet;

use chronik_metadata::record::{AccessControlEntry, Change};
use chronik_security::acl::{Acl, AclFilter, CLUSTER, Host, ResourceType};
use chronik_types::ErrorCode;

use crate::error::ApiError;
use crate::metadata_update::MetadataUpdate;
use crate::mirrors;

/// Creates entries. An entry that exists already is not an error.
#[derive(Clone, Debug, Default)]
pub struct CreateAcls {
    /// The entries. Each is handled independently.
    pub acls: Vec<Acl>,
}

/// Deletes all entries that a filter selects.
#[derive(Clone, Debug, Default)]
pub struct DeleteAcls {
    /// The filters.
    pub filters: Vec<AclFilter>,
}

/// Handles CreateAcls. Returns the result for each entry, in order.
pub(super) fn create(
    update: &mut MetadataUpdate,
    request: &CreateAcls,
) -> Vec<Result<(), ApiError>> {
    let mut created = BTreeSet::new();
    request
        .acls
        .iter()
        .map(|acl| {
            CreateAcls::check(acl)?;
            mirrors::release_acl(update, acl);
            if !update.image().acls().contains(acl) && created.insert(acl) {
                update.push(Change::CreateAcl(AccessControlEntry::from(acl)));
            }
            Ok(())
        })
        .collect()
}

impl CreateAcls {
    /// Checks one entry.
    ///
    /// # Errors
    /// The entry is invalid.
    pub fn check(acl: &Acl) -> Result<(), ApiError> {
        let reject = |message: &str| Err(ApiError::new(ErrorCode::InvalidRequest, message));
        if acl.resource.is_empty() {
            return reject("Resource name should not be empty");
        }
        if acl.resource_type == ResourceType::Cluster && &*acl.resource != CLUSTER {
            return reject("The only valid name for the CLUSTER resource is kafka-cluster");
        }
        let has_type = acl.principal.split_once(':');
        if !has_type.is_some_and(|(kind, name)| !kind.is_empty() && !name.is_empty()) {
            return reject("The principal must have the form type:name, such as User:alice");
        }
        // Kafka stores any host without a slash, also one that matches no client.
        if let (Err(error), true) = (Host::parse(&acl.host), acl.host.contains('/')) {
            return reject(&format!("Invalid CIDR notation: {error}"));
        }
        Ok(())
    }
}

/// Handles DeleteAcls. Returns the entries that each filter selects, in order. Several filters can select the same one.
pub(super) fn delete(update: &mut MetadataUpdate, request: &DeleteAcls) -> Vec<Vec<Acl>> {
    let image = update.image().clone();
    let select = |filter: &AclFilter| -> Vec<Acl> {
        image.acls().iter().filter(|acl| filter.matches(acl)).collect()
    };
    let selected: Vec<_> = request.filters.iter().map(select).collect();
    let deleted: BTreeSet<_> = selected.iter().flatten().collect();
    update
        .push_all(deleted.into_iter().map(|acl| Change::DeleteAcl(AccessControlEntry::from(acl))));
    selected
}

#[cfg(test)]
mod tests {
    use chronik_security::acl::{Operation, PatternType, Permission};

    use super::*;
    use crate::request::{Request, Response};
    use crate::testing::Cluster;

    fn acl(resource: &str, principal: &str) -> Acl {
        Acl {
            resource_type: ResourceType::Topic,
            pattern_type: PatternType::Literal,
            resource: resource.into(),
            principal: principal.into(),
            host: "*".into(),
            operation: Operation::Read,
            permission: Permission::Allow,
        }
    }

    #[test]
    fn ranges_must_be_valid() {
        let mut cluster = Cluster::new_cluster(&[]);
        let create = |cluster: &mut Cluster| {
            let hosts = ["10.0.0.0/8", "[::1]", "10.0.0.0/33", "::1", "localhost"];
            let acls = hosts.map(|host| Acl { host: host.into(), ..acl("t", "User:a") }).to_vec();
            let response = cluster.commit_request(Request::CreateAcls(CreateAcls { acls }));
            let Response::CreateAcls(results) = response else { panic!("{response:?}") };
            results.into_iter().map(|result| result.err().map(|e| e.code)).collect::<Vec<_>>()
        };
        let invalid = Some(ErrorCode::InvalidRequest);
        assert_eq!(create(&mut cluster), [None, None, invalid, None, None]);
    }

    #[test]
    fn entries_are_created_once_and_deleted_by_filter() {
        let mut cluster = Cluster::new_cluster(&[]);
        let cluster_acl = Acl { resource_type: ResourceType::Cluster, ..acl("x", "User:a") };
        let acls = vec![
            acl("t", "User:a"),
            acl("t", "User:a"),
            acl("u", "User:b"),
            acl("", "User:a"),
            acl("t", "alice"),
            cluster_acl,
        ];
        let response = cluster.commit_request(Request::CreateAcls(CreateAcls { acls }));
        let Response::CreateAcls(results) = response else { panic!("{response:?}") };
        let valid: Vec<_> = results.iter().map(Result::is_ok).collect();
        assert_eq!(valid, [true, true, true, false, false, false]);
        assert_eq!(cluster.committed.acls().iter().count(), 2);
        let filter = |name: &str| AclFilter { resource: Some(name.into()), ..AclFilter::default() };
        let filters = vec![filter("t"), filter("t"), filter("missing")];
        let response = cluster.commit_request(Request::DeleteAcls(DeleteAcls { filters }));
        let selected = vec![acl("t", "User:a")];
        assert_eq!(response, Response::DeleteAcls(vec![selected.clone(), selected, vec![]]));
        assert_eq!(cluster.committed.acls().iter().count(), 1);
    }
}

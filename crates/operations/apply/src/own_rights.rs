//! The changes that take a right or the password from the user who runs the command. They come last.
//!
//! **Invariant:** until all other changes have succeeded, the user keeps each right that a run of this file can need.
//! So a run that has failed can be repeated.

use std::{
    collections::BTreeSet,
    net::{IpAddr, Ipv4Addr},
};

use chronik_admin::{
    acls::{self, authorizer, user_named},
    failure::{Failure, FailureKind, Result},
    lookup::{Lookup, Unchecked},
    roles,
};
use chronik_security::{
    Groups, Principal,
    acl::{Acl, AclIndex, Action, CLUSTER, Operation, ResourceType, USER_TYPE},
    sasl::Mechanism,
};

use super::{
    Planner,
    change::{self, RightsEffect},
    file::WantedFile,
    planned_change::PlannedChange,
};

/// The operations with which a run compares and changes a resource.
const OPERATIONS: [Operation; 6] = [
    Operation::Describe,
    Operation::DescribeConfigs,
    Operation::Create,
    Operation::Delete,
    Operation::Alter,
    Operation::AlterConfigs,
];

/// The right that each change of entries, roles and users needs.
const ALTER_CLUSTER: Action<'static> =
    Action { operation: Operation::Alter, resource_type: ResourceType::Cluster, resource: CLUSTER };

/// The rights of the user while the changes are made one after the other.
#[derive(Clone)]
struct OwnRights {
    index: AclIndex,
    is_open: bool,
    /// Who the user can be. There are several only if the broker does not tell.
    principals: Vec<Principal>,
    /// The addresses that the broker can see: one of each entry for certain hosts, and another one.
    addresses: BTreeSet<IpAddr>,
}

impl Planner<'_> {
    /// Moves these changes to the end of the plan.
    pub(super) async fn keep_own_rights(&mut self, file: &WantedFile) -> Result<()> {
        let mut last = self.take_own_password();

        let has_rights = self.plan.changes.iter().any(|change| change.rights_effect().is_some());
        let mut unchecked = Unchecked::default();
        if has_rights && let Some(rights) = self.read_own_rights(&mut unchecked).await? {
            let deleted = self.plan.deleted_topics.clone();
            let needs = needs(file, deleted.iter().map(|topic| &*topic.name));
            let deferred = self.take_deferred(rights, &needs)?;

            // The lookups matter only for these changes.
            if !deferred.is_empty() {
                self.plan.unchecked.include(&unchecked);
            }
            last.extend(deferred);
        }

        self.plan.changes.extend(last.into_iter().map(|change| change.into_last().into()));
        Ok(())
    }

    /// After this change, the command could not connect to a further broker.
    fn take_own_password(&mut self) -> Vec<change::Change> {
        let Some(login) = &self.connection.security.login else { return Vec::new() };
        let is_own = |change: &mut PlannedChange| matches!(change, PlannedChange::Other(change) if change.sets_password_of(&login.user));
        self.plan.changes.extract_if(.., is_own).filter_map(PlannedChange::into_other).collect()
    }

    /// Takes the changes that must wait out of the plan, and returns them in their order.
    fn take_deferred(
        &mut self,
        mut rights: OwnRights,
        needs: &[Action<'_>],
    ) -> Result<Vec<change::Change>> {
        let mut deferred = Vec::new();
        let mut losses = Vec::new();
        for change in std::mem::take(&mut self.plan.changes) {
            let (PlannedChange::Other(other), Some(effect)) = (&change, change.rights_effect())
            else {
                self.plan.changes.push(change);
                continue;
            };

            let is_loss = rights.is_reduced_by(other, needs);
            // What permits more can rely on a narrowing before it, so it waits with that.
            if is_loss || (!deferred.is_empty() && effect != RightsEffect::Narrows) {
                losses.extend(is_loss.then(|| format!("`{}`", change.line())));
                deferred.extend(change.into_other());
            } else {
                other.replay(&mut rights.index);
                self.plan.changes.push(change);
            }
        }

        let before = rights.clone();
        let ordered = rights.order(deferred)?;
        if before.has_more_than(&rights, needs.iter()) {
            self.plan.warnings.push(format!(
                "this user loses rights that this command needs: {}. That happens last, and only if \
                 all other changes succeed. A later run can need another user.",
                losses.join(", ")
            ));
        }
        Ok(ordered)
    }

    /// `None` for a super user.
    async fn read_own_rights(&self, unchecked: &mut Unchecked) -> Result<Option<OwnRights>> {
        let own = self.own_principal().await?.or_note("which user runs this command", unchecked);
        if let Some(own) = &own {
            let is_super_user = authorizer::is_super_user(self.client, own).await;
            if is_super_user.or_note("whether this is a super user", unchecked) == Some(true) {
                return Ok(None);
            }
        }
        let is_open = authorizer::is_open(self.client).await;
        let is_open = is_open.or_note("whether resources without entries are open", unchecked);

        let existing = acls::read(self.client).await?;
        let mut index = AclIndex::default();
        *index.roles_mut() = roles::read(self.client).await?.roles;
        for acl in &existing {
            index.insert(acl);
        }

        let changed = self.plan.changes.iter().flat_map(PlannedChange::entries);
        let hosts = existing.iter().chain(changed).filter_map(|acl| acl.host.split('/').next());
        let mut addresses: BTreeSet<IpAddr> = hosts.filter_map(|host| host.parse().ok()).collect();
        addresses.insert(Ipv4Addr::UNSPECIFIED.into());

        let principals = own.map_or_else(|| users_of_cluster(&existing), |own| vec![own]);
        Ok(Some(OwnRights { index, is_open: is_open == Some(true), principals, addresses }))
    }

    async fn own_principal(&self) -> Result<Lookup<Principal>> {
        if let Some(identity) = roles::own(self.client).await? {
            let name = identity.principal.strip_prefix(USER_TYPE).unwrap_or(&identity.principal);
            let groups = Groups::new(&identity.groups).map_err(|error| error.to_string());
            let own = user_named(name).and_then(|user| Ok(user.with_groups(groups?)));
            return Ok(own.map_or_else(Lookup::Unavailable, Lookup::Known));
        }

        let security = &self.connection.security;
        Ok(match &security.login {
            Some(login) if login.mechanism != Mechanism::OAuthBearer => {
                user_named(&login.user).map_or_else(Lookup::Unavailable, Lookup::Known)
            }
            None if security.tls.is_none() => Lookup::Known(Principal::anonymous()),
            _ => {
                Lookup::Unavailable("the broker takes it from a token or a certificate".to_owned())
            }
        })
    }
}

impl OwnRights {
    /// Makes the changes, and returns them with those at the end that take the right to make further ones.
    ///
    /// # Errors
    /// That right would end before the last request.
    fn order(&mut self, changes: Vec<change::Change>) -> Result<Vec<change::Change>> {
        let mut ordered = Vec::new();
        let mut ending: Vec<change::Change> = Vec::new();
        for change in changes {
            // The end of a denial joins the request that removes the entries which it has restricted.
            let joins = ending.last().is_some_and(|last| last.revokes() && change.revokes());
            if joins || self.is_reduced_by(&change, &[ALTER_CLUSTER]) {
                ending.push(change);
            } else {
                change.replay(&mut self.index);
                ordered.push(change);
            }
        }

        let before = self.clone();
        for request in ending.chunk_by(change::Change::shares_request_with) {
            if before.has_more_than(self, [ALTER_CLUSTER].iter()) {
                return Err(impossible(&ending));
            }
            request.iter().for_each(|change| change.replay(&mut self.index));
        }

        ordered.extend(ending);
        Ok(ordered)
    }

    fn is_reduced_by(&self, change: &change::Change, needs: &[Action<'_>]) -> bool {
        let mut after = self.clone();
        change.replay(&mut after.index);

        // A large file has thousands of changes and of needs, and few of them concern each other.
        let has_other_roles =
            |principal| self.index.roles().of(principal) != after.index.roles().of(principal);
        let changes_roles = self.principals.iter().any(has_other_roles);
        let is_covered =
            |need: &&Action<'_>| change.entries().iter().any(|acl| need.covering().matches(acl));
        self.has_more_than(&after, needs.iter().filter(|need| changes_roles || is_covered(need)))
    }

    fn has_more_than<'n>(
        &self,
        other: &Self,
        mut needs: impl Iterator<Item = &'n Action<'n>>,
    ) -> bool {
        let is_lost = |principal, address, need| {
            self.index.allows(principal, address, need, self.is_open)
                && !other.index.allows(principal, address, need, self.is_open)
        };
        needs.any(|need| {
            self.principals.iter().any(|principal| {
                self.addresses.iter().any(|address| is_lost(principal, *address, *need))
            })
        })
    }
}

/// All that a run can need for the cluster, for the topics and groups of the file, and for the `deleted` topics.
fn needs<'f>(file: &'f WantedFile, deleted: impl Iterator<Item = &'f str>) -> Vec<Action<'f>> {
    let topics = file.topics.iter().flatten().map(|topic| topic.name.as_str()).chain(deleted);
    let groups = file.groups.iter().flatten().map(|group| group.name.as_str());

    let mut resources = vec![(ResourceType::Cluster, CLUSTER)];
    resources.extend(topics.map(|name| (ResourceType::Topic, name)));
    resources.extend(groups.map(|name| (ResourceType::Group, name)));

    let actions = |(resource_type, resource)| {
        OPERATIONS.map(|operation| Action { operation, resource_type, resource })
    };
    resources.into_iter().flat_map(actions).collect()
}

/// The users with an entry for the cluster. One of them runs the command.
fn users_of_cluster(acls: &[Acl]) -> Vec<Principal> {
    let of_cluster = acls.iter().filter(|acl| acl.resource_type == ResourceType::Cluster);
    let names: BTreeSet<&str> =
        of_cluster.filter_map(|acl| acl.principal.strip_prefix(USER_TYPE)).collect();

    // The anonymous user stands for those without entries of their own.
    let named = names.into_iter().filter_map(|name| user_named(name).ok());
    named.chain([Principal::anonymous()]).collect()
}

fn impossible(ending: &[change::Change]) -> Failure {
    let lines: Vec<String> = ending.iter().map(|change| format!("`{}`", change.line())).collect();
    let message = format!(
        "this user cannot apply the file, because it loses the right to alter the cluster before the last of these changes: {}",
        lines.join(", ")
    );
    Failure::new(FailureKind::NotAuthorized, message).help(
        "Nothing was changed. Keep the right in the file, or run the command as another user.",
    )
}

//! The roles of a file.

use std::collections::{BTreeMap, BTreeSet};

use chronik_admin::{
    acls::warnings,
    failure::Result,
    roles::{self, parse_member, parse_name, role_of},
};
use chronik_security::acl::{Acl, Permission, Roles};

use super::{
    Kind, Mode, Planner,
    change::{Action, Change, RightsEffect},
    file::{WantedFile, WantedRole},
};

/// The members and entries of one role, before and after the run.
#[derive(Default)]
struct Transition<'a> {
    /// `None` if the role does not exist.
    old_members: Option<BTreeSet<&'a str>>,
    new_members: Option<BTreeSet<&'a str>>,
    old_entries: BTreeSet<&'a Acl>,
    new_entries: BTreeSet<&'a Acl>,
}

pub(super) fn read_roles(file: &WantedFile) -> Result<Roles> {
    let mut all = Roles::default();
    for role in file.roles.iter().flatten() {
        add_role(&mut all, role)
            .map_err(|reason| file.invalid(format!("role {}", role.name), reason))?;
    }
    Ok(all)
}

fn add_role(all: &mut Roles, role: &WantedRole) -> Result<(), String> {
    let name = parse_name(&role.name)?;
    if all.exists(&name) {
        return Err("it occurs twice".to_owned());
    }

    let members = role.members.iter().map(|member| parse_member(member));
    all.add(&name, members.collect::<Result<Vec<String>, String>>()?);
    Ok(())
}

impl Planner<'_> {
    /// `before` and `after` are all entries of the cluster, before and after the run.
    pub(super) async fn roles(
        &mut self,
        wanted: &Roles,
        before: &[Acl],
        after: &[Acl],
    ) -> Result<Vec<Change>> {
        let old = roles::read(self.client).await?;
        if !wanted.is_empty() {
            old.support.require()?;
        }

        let members: BTreeSet<String> =
            wanted.entries().filter_map(|entry| Some(entry.member?.to_string())).collect();
        self.plan.warnings.extend(warnings::of_members(&Vec::from_iter(members), &old));

        let mut new = old.clone();
        match self.mode {
            Mode::Prune => new.roles = wanted.clone(),
            Mode::Add | Mode::Start => new.include(wanted),
        }

        let mut changes = Vec::new();
        for (name, transition) in transitions(&old.roles, &new.roles, before, after) {
            changes.extend(transition.changes(name));
            self.plan.warnings.extend(transition.warnings(name));
        }
        Ok(changes)
    }
}

fn transitions<'a>(
    old: &'a Roles,
    new: &'a Roles,
    before: &'a [Acl],
    after: &'a [Acl],
) -> BTreeMap<&'a str, Transition<'a>> {
    let mut all: BTreeMap<&str, Transition<'_>> = BTreeMap::new();
    for name in old.names() {
        all.entry(name).or_default().old_members = Some(BTreeSet::from_iter(old.members(name)));
    }
    for name in new.names() {
        all.entry(name).or_default().new_members = Some(BTreeSet::from_iter(new.members(name)));
    }

    for acl in before {
        let Some(name) = role_of(acl) else { continue };
        all.entry(name).or_default().old_entries.insert(acl);
    }
    for acl in after {
        let Some(name) = role_of(acl) else { continue };
        all.entry(name).or_default().new_entries.insert(acl);
    }
    all
}

impl Transition<'_> {
    fn changes(&self, name: &str) -> Vec<Change> {
        let of_joining = self.effect_of_joining();
        let of_leaving = of_joining.reversed();
        let object = format!("role {name}");

        let mut changes = Vec::new();
        match (&self.old_members, &self.new_members) {
            (Some(_), None) => {
                let action = Action::AlterRole(roles::Change::delete(name), of_leaving);
                return vec![Change::new(Kind::Delete, object, action)];
            }
            (None, Some(_)) => {
                // An empty role permits nothing, and must precede its members.
                let change = roles::Change::create(name, Vec::new());
                let action = Action::AlterRole(change, RightsEffect::Narrows);
                changes.push(Change::new(Kind::Create, object.clone(), action));
            }
            (None, None) | (Some(_), Some(_)) => {}
        }

        for member in self.joining() {
            let change = roles::Change::update(name, vec![member.to_owned()], Vec::new());
            let action = Action::AlterRole(change, of_joining);
            changes.push(Change::new(Kind::Create, format!("{object} member {member}"), action));
        }
        for member in self.leaving() {
            let change = roles::Change::update(name, Vec::new(), vec![member.to_owned()]);
            let action = Action::AlterRole(change, of_leaving);
            changes.push(Change::new(Kind::Delete, format!("{object} member {member}"), action));
        }
        changes
    }

    fn warnings(&self, name: &str) -> Vec<String> {
        let has_joining = !self.joining().is_empty();
        let has_leaving = !self.leaving().is_empty();
        let mut warnings = Vec::new();

        if has_leaving && self.old_entries.iter().any(|acl| acl.permission == Permission::Deny) {
            warnings.push(format!("the denials of role {name} end for the members that leave it."));
        }

        // All additions precede all removals. In between, each old and new member has each old and new entry.
        let allows = |acl: &&Acl| acl.permission == Permission::Allow;
        let loses_rights = self.old_entries.difference(&self.new_entries).any(allows);
        let gains_rights = self.new_entries.difference(&self.old_entries).any(allows);
        if (has_joining && loses_rights) || (has_leaving && gains_rights) {
            warnings.push(format!(
                "until the run ends, the old and the new members of role {name} have both its old \
                 and its new rights. To prevent that, first apply only the removals."
            ));
        }
        warnings
    }

    fn effect_of_joining(&self) -> RightsEffect {
        let entries = self.old_entries.union(&self.new_entries);
        let effects = entries.map(|acl| RightsEffect::of(acl.permission));
        let common =
            effects.reduce(|one, other| if one == other { one } else { RightsEffect::Mixed });
        common.unwrap_or(RightsEffect::Widens)
    }

    fn joining(&self) -> Vec<&str> {
        only_in(self.new_members.as_ref(), self.old_members.as_ref())
    }

    fn leaving(&self) -> Vec<&str> {
        only_in(self.old_members.as_ref(), self.new_members.as_ref())
    }
}

/// The `members` that are not among the `others`.
fn only_in<'a>(
    members: Option<&BTreeSet<&'a str>>,
    others: Option<&BTreeSet<&'a str>>,
) -> Vec<&'a str> {
    let members = members.into_iter().flatten().copied();
    members.filter(|member| others.is_none_or(|others| !others.contains(member))).collect()
}

//! The suggested applications, and their order.
//!
//! Users belong together with the topics that they write and the groups that they may use. The readers of a topic move
//! before it, because the source gets no new records afterwards. Applications that read each other's topics move at once.

use std::collections::{BTreeMap, BTreeSet};

use chronik_mirror::{EVERY_USER, allows, matching_names, names_all};
use chronik_security::acl::{
    Acl, Operation, Permission, ROLE_TYPE, ResourceType, Roles, USER_TYPE, is_group_or_role,
};
use serde::Serialize;

use crate::command_line::command;

/// One application.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Step {
    /// Its users, each with its type.
    pub users: BTreeSet<String>,
    /// Its groups.
    pub groups: BTreeSet<String>,
    /// The topics that it writes.
    pub topics: BTreeSet<String>,
    /// The earlier steps that read these topics, counted from 1.
    pub after: BTreeSet<usize>,
    /// The command that moves it.
    pub command: String,
}

/// What still follows the source.
pub(super) struct Remaining<'a> {
    pub topics: BTreeSet<String>,
    /// Each group, with the topics that it reads.
    pub groups: BTreeMap<String, BTreeSet<String>>,
    pub grants: BTreeMap<String, Vec<&'a Acl>>,
}

/// The grants of each user and group of users that has not moved, with those of its roles.
pub(super) fn grants_by_user<'a>(
    acls: &'a [Acl],
    roles: &Roles,
    moved: &BTreeSet<String>,
) -> BTreeMap<String, Vec<&'a Acl>> {
    let mut grants = BTreeMap::<String, Vec<&Acl>>::new();
    for acl in acls.iter().filter(|acl| acl.permission == Permission::Allow) {
        let users = match acl.principal.strip_prefix(ROLE_TYPE) {
            Some(role) => roles.members(role),
            None => vec![&*acl.principal],
        };
        for user in users.into_iter().filter(|user| *user != EVERY_USER && !moved.contains(*user)) {
            grants.entry(user.to_owned()).or_default().push(acl);
        }
    }
    grants
}

/// A name in an application.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Name<'n> {
    User(&'n str),
    Group(&'n str),
    Topic(&'n str),
}

/// Disjoint sets of names. The lowest name of a set stands for it.
#[derive(Default)]
struct Applications<'n> {
    parents: BTreeMap<Name<'n>, Name<'n>>,
}

impl<'n> Applications<'n> {
    fn of(&mut self, name: Name<'n>) -> Name<'n> {
        let mut first = name;
        while let Some(parent) = self.parents.get(&first) {
            first = *parent;
        }
        if first != name {
            self.parents.insert(name, first);
        }
        first
    }

    fn join(&mut self, a: Name<'n>, b: Name<'n>) {
        let a = self.of(a);
        let b = self.of(b);
        if a != b {
            self.parents.insert(a.max(b), a.min(b));
        }
    }
}

/// For each application, those that must move before it.
type Readers<'n> = BTreeMap<Name<'n>, BTreeSet<Name<'n>>>;

impl Remaining<'_> {
    pub fn steps(&self, mirror: &str) -> Vec<Step> {
        let group_names: BTreeSet<String> = self.groups.keys().cloned().collect();
        let mut names: BTreeSet<_> = self.topics.iter().map(|topic| Name::Topic(topic)).collect();
        names.extend(group_names.iter().map(|group| Name::Group(group)));

        // Each pair is a reader and its topic.
        let mut reads = Vec::new();
        for (group, topics) in &self.groups {
            let copies = topics.intersection(&self.topics);
            reads.extend(copies.map(|topic| (Name::Group(group), Name::Topic(topic))));
        }

        // A right to all topics or groups does not tell which ones a user needs.
        let mut applications = Applications::default();
        for (user, grants) in &self.grants {
            let user = Name::User(user);
            for acl in grants.iter().filter(|acl| !names_all(acl)) {
                let topics = matching_names(acl, ResourceType::Topic, &self.topics);
                let groups = matching_names(acl, ResourceType::Group, &group_names);
                let topics: Vec<_> = topics.map(|topic| Name::Topic(topic)).collect();

                let mut own = Vec::new();
                if allows(acl, Operation::Write) {
                    own.extend(&topics);
                }
                if allows(acl, Operation::Read) {
                    own.extend(groups.map(|group| Name::Group(group)));
                    reads.extend(topics.iter().map(|topic| (user, *topic)));
                    names.extend((!topics.is_empty()).then_some(user));
                }
                for name in own {
                    names.insert(user);
                    applications.join(user, name);
                }
            }
        }

        let (order, readers) = loop {
            let readers = readers_of(&names, &reads, &mut applications);
            match sort(&readers) {
                Ok(order) => break (order, readers),
                Err(cycle) => cycle.windows(2).for_each(|pair| {
                    if let [a, b] = pair {
                        applications.join(*a, *b);
                    }
                }),
            }
        };
        describe(mirror, &names, &order, &readers, &mut applications)
    }
}

fn readers_of<'n>(
    names: &BTreeSet<Name<'n>>,
    reads: &[(Name<'n>, Name<'n>)],
    applications: &mut Applications<'n>,
) -> Readers<'n> {
    let mut readers: Readers<'n> =
        names.iter().map(|name| (applications.of(*name), BTreeSet::new())).collect();
    for (reader, topic) in reads {
        let reader = applications.of(*reader);
        let writer = applications.of(*topic);
        if reader != writer {
            readers.entry(writer).or_default().insert(reader);
        }
    }
    readers
}

/// The applications, each after its readers. The error is a cycle, in which each reads a topic of the next one.
fn sort<'n>(readers: &Readers<'n>) -> Result<Vec<Name<'n>>, Vec<Name<'n>>> {
    let mut order = Vec::new();
    let mut waiting = readers.clone();
    loop {
        let ready: BTreeSet<_> =
            waiting.extract_if(.., |_, before| before.is_empty()).map(|(name, _)| name).collect();
        if ready.is_empty() {
            break;
        }
        waiting.values_mut().for_each(|before| before.retain(|name| !ready.contains(name)));
        order.extend(ready);
    }

    // Each waiting application has a waiting reader, so a walk along them returns to one of them.
    let mut path = Vec::new();
    let mut next = waiting.keys().next();
    while let Some(name) = next {
        if let Some(start) = path.iter().position(|earlier| earlier == name) {
            return Err(path.split_off(start));
        }
        path.push(*name);
        next = waiting.get(name).and_then(BTreeSet::first);
    }
    Ok(order)
}

fn describe<'n>(
    mirror: &str,
    names: &BTreeSet<Name<'n>>,
    order: &[Name<'n>],
    readers: &Readers<'n>,
    applications: &mut Applications<'n>,
) -> Vec<Step> {
    let numbers: BTreeMap<_, _> = order.iter().copied().zip(1..).collect();
    let mut steps: BTreeMap<usize, Step> = BTreeMap::new();
    for name in names {
        let Some(number) = numbers.get(&applications.of(*name)) else { continue };
        let step = steps.entry(*number).or_default();
        match *name {
            Name::User(user) => step.users.insert(user.to_owned()),
            Name::Group(group) => step.groups.insert(group.to_owned()),
            Name::Topic(topic) => step.topics.insert(topic.to_owned()),
        };
        let before = readers.get(name).into_iter().flatten();
        step.after.extend(before.filter_map(|reader| numbers.get(reader)));
    }

    let with_command = |step: Step| Step { command: command_of(mirror, &step), ..step };
    steps.into_values().map(with_command).collect()
}

fn command_of(mirror: &str, step: &Step) -> String {
    let mut words = vec!["mirror".to_owned(), "move".to_owned(), mirror.to_owned()];
    let mut add = |flag: &str, name: &str| match name.starts_with('-') {
        true => words.push(format!("{flag}={name}")),
        false => words.extend([flag.to_owned(), name.to_owned()]),
    };
    for user in &step.users {
        let name = user.strip_prefix(USER_TYPE).filter(|name| !is_group_or_role(name));
        add("--user", name.unwrap_or(user));
    }
    step.groups.iter().for_each(|group| add("--group", group));
    step.topics.iter().for_each(|topic| add("--topic", topic));
    command(&Vec::from_iter(words.iter().map(String::as_str)))
}

#[cfg(test)]
mod tests {
    use chronik_security::acl::PatternType;

    use super::*;

    /// The commands for grants such as `ann w orders`, where `g` is the right to use a group.
    fn plan(grants: &[&str], groups: &[(&str, &str)], topics: &[&str]) -> Vec<String> {
        let grant = |text: &&str| {
            let words: Vec<_> = text.split(' ').collect();
            Acl {
                resource_type: if words[1] == "g" {
                    ResourceType::Group
                } else {
                    ResourceType::Topic
                },
                pattern_type: PatternType::Literal,
                resource: words[2].into(),
                principal: format!("User:{}", words[0]).into(),
                host: "*".into(),
                operation: if words[1] == "w" { Operation::Write } else { Operation::Read },
                permission: Permission::Allow,
            }
        };
        let acls: Vec<_> = grants.iter().map(grant).collect();
        let remaining = Remaining {
            topics: topics.iter().map(ToString::to_string).collect(),
            groups: groups
                .iter()
                .map(|(id, topic)| (id.to_string(), [topic.to_string()].into()))
                .collect(),
            grants: grants_by_user(&acls, &Roles::default(), &BTreeSet::new()),
        };

        let text = |step: Step| {
            format!("{} {:?}", step.command.replace("chronik mirror move old ", ""), step.after)
        };
        remaining.steps("old").into_iter().map(text).collect()
    }

    #[test]
    fn readers_move_before_the_writers_of_their_topics() {
        let grants = ["a-shop w orders", "billing g billing", "billing w invoices", "mirror r *"];
        let groups = [("billing", "orders"), ("nightly job", "invoices")];

        let expected = [
            "--group 'nightly job' {}",
            "--topic unused {}",
            "--user billing --group billing --topic invoices {1}",
            "--user a-shop --topic orders {3}",
        ];
        assert_eq!(plan(&grants, &groups, &["orders", "invoices", "unused"]), expected);
    }

    #[test]
    fn writers_of_one_topic_and_applications_that_read_each_other_move_at_once() {
        let grants = ["a w x", "a r y", "b w y", "b r x", "c w y", "d r x"];

        let expected = ["--user d {}", "--user a --user b --user c --topic x --topic y {1}"];
        assert_eq!(plan(&grants, &[], &["x", "y"]), expected);
    }
}

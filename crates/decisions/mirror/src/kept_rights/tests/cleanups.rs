//! A model of moves, and of the clean-ups of the source that the manual allows after them.

use std::collections::BTreeMap;

use super::*;

const USERS: [&str; 3] = ["User:a", "User:b", "User:stranger"];
const TOPICS: [&str; 3] = ["pay", "pay-eu", "orders"];
const OPERATIONS: [Operation; 3] = [Operation::Read, Operation::Write, Operation::Delete];

#[derive(Clone, Debug)]
enum Step {
    Move {
        user: Option<&'static str>,
        topic: Option<&'static str>,
    },
    Promote(&'static str),
    /// Deletes all entries that name a moved topic, or a prefix that has only moved topics.
    CleanTopics,
    /// Deletes the entries and memberships of the moved users.
    CleanUsers,
}

#[derive(Clone, Debug, Default)]
struct Rights {
    acls: BTreeSet<Acl>,
    members: BTreeSet<RoleEntry>,
}

impl Rights {
    fn allows(&self, user: &str, operation: Operation, topic: &str, is_open: bool) -> bool {
        let of_topic: Vec<_> =
            self.acls.iter().filter(|acl| covers(acl, Topic, &names(&[topic]))).collect();
        let applies = |acl: &&&Acl| {
            let is_member =
                role_of(acl).is_some_and(|role| self.members.contains(&entry(role, user)));
            (is_member || [user, EVERY_USER].contains(&&*acl.principal))
                && [operation, Operation::All].contains(&acl.operation)
        };
        let permissions: BTreeSet<_> =
            of_topic.iter().filter(applies).map(|acl| acl.permission).collect();
        permissions == [Permission::Allow].into() || (is_open && of_topic.is_empty())
    }
}

#[derive(Default)]
struct Clusters {
    source: Rights,
    /// The rights that no longer follow the source.
    own: Rights,
    is_open: bool,
    /// The rights in the source at the move of each user and topic.
    moved_users: BTreeMap<&'static str, Rights>,
    moved_topics: BTreeMap<&'static str, Rights>,
}

impl Clusters {
    fn copied(&self) -> Rights {
        let moved = MovedPrincipals(self.moved_users.keys().map(ToString::to_string).collect());
        let mut copied = self.source.clone();
        copied.acls.retain(|acl| !moved.has_acl(acl) && !self.own.acls.contains(acl));
        copied.members.retain(|one| !moved.has_role_entry(one) && !self.own.members.contains(one));
        copied
    }

    fn local(&self) -> Rights {
        let copied = self.copied();
        Rights { acls: &copied.acls | &self.own.acls, members: &copied.members | &self.own.members }
    }

    fn copies(&self) -> BTreeSet<String> {
        let copies = TOPICS.into_iter().filter(|topic| !self.moved_topics.contains_key(topic));
        copies.map(str::to_owned).collect()
    }

    fn keep(&mut self, decide: impl FnOnce(&LocalRights<'_>) -> KeptRights) {
        let local = self.local();
        let copied = self.copied();
        let mut roles = Roles::default();
        local.members.iter().for_each(|one| roles.add(&one.role, one.member.as_deref()));
        let kept = decide(&LocalRights {
            acls: &Vec::from_iter(local.acls),
            roles: &roles,
            copied_acls: &copied.acls,
            copied_roles: &copied.members,
            is_open: self.is_open,
        });
        self.own.acls.extend(kept.acls);
        self.own.members.extend(kept.members);
    }

    fn note_moves(&mut self, user: Option<&'static str>, topic: Option<&'static str>) {
        if let Some(user) = user {
            self.moved_users.entry(user).or_insert_with(|| self.source.clone());
        }
        if let Some(topic) = topic {
            self.moved_topics.entry(topic).or_insert_with(|| self.source.clone());
        }
    }

    fn take(&mut self, step: &Step) {
        let copies = self.copies();
        match *step {
            Step::Move { user, topic } => {
                let principals = MovedPrincipals(names(user.as_slice()));
                let application = Application {
                    principals,
                    topics: names(topic.as_slice()),
                    ..Application::default()
                };
                self.keep(|rights| rights.of_application(&application, &copies));
                self.note_moves(user, topic);
            }
            Step::Promote(topic) => {
                let promoted = &names(&[topic]) & &copies;
                self.keep(|rights| rights.of_topics(&promoted, &(&copies - &promoted)));
                self.note_moves(None, Some(topic));
            }
            Step::CleanTopics => self.source.acls.retain(|acl| covers(acl, Topic, &copies)),
            Step::CleanUsers => {
                let has_moved = |user: &str| self.moved_users.contains_key(user);
                self.source.acls.retain(|acl| !has_moved(&acl.principal));
                self.source.members.retain(|one| !one.member.as_deref().is_some_and(has_moved));
            }
        }
    }
}

fn step() -> impl Strategy<Value = Step> {
    let topic = || proptest::sample::select(&TOPICS[..]);
    let user = proptest::sample::select(&USERS[..2]);
    prop_oneof![
        3 => (proptest::option::of(user), proptest::option::of(topic())).prop_map(|(user, topic)| Step::Move { user, topic }),
        1 => topic().prop_map(Step::Promote),
        2 => Just(Step::CleanTopics),
        2 => Just(Step::CleanUsers),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn no_user_gains_a_right_on_a_moved_topic(
        texts in proptest::collection::vec(
            r"(allow|allow|deny) (User:a|User:b|User:\*|Role:r|Role:s) (Read|Delete|All) Topic (pay|pay\*|\*|orders)",
            0..6,
        ),
        members in proptest::sample::subsequence(vec![("r", "User:a"), ("r", "User:b"), ("s", "User:a")], 0..=3),
        is_open: bool,
        steps in proptest::collection::vec(step(), 1..8),
    ) {
        let acls = texts.iter().map(|text| acl(text)).collect();
        let members = members.iter().map(|(role, member)| entry(role, member)).collect();
        let mut clusters = Clusters { source: Rights { acls, members }, is_open, ..Clusters::default() };

        for step in &steps {
            clusters.take(step);

            let local = clusters.local();
            for (topic, at_move) in &clusters.moved_topics {
                for (user, operation) in USERS.into_iter().flat_map(|user| OPERATIONS.map(|one| (user, one))) {
                    // A user that has moved earlier keeps the rights that it had then.
                    let mut earlier = [at_move].into_iter().chain(clusters.moved_users.get(user));
                    let was_allowed = earlier.any(|rights| rights.allows(user, operation, topic, is_open));
                    prop_assert!(was_allowed || !local.allows(user, operation, topic, is_open), "{user} {operation:?} {topic}");
                }
            }
        }
    }
}

//! CPU time of an authorization decision, without a broker.

use std::hint::black_box;
use std::net::{IpAddr, Ipv4Addr};

use chronik_security::Principal;
use chronik_security::acl::{
    Acl, AclIndex, Action, Operation, PatternType, Permission, ResourceType,
};

use crate::failed::Failed;
use crate::stats::cpu_time;

#[derive(Clone, Copy, clap::Args)]
pub struct Load {
    /// Access control entries of the cluster.
    #[arg(long, default_value_t = 10_000)]
    entries: usize,
    /// Users, each with the same number of entries.
    #[arg(long, default_value_t = 1_000)]
    users: usize,
    /// Users who send requests. The processor caches the entries of few users.
    #[arg(long, default_value_t = 1_000)]
    active: usize,
    /// Decisions of each kind.
    #[arg(long, default_value_t = 5_000_000)]
    decisions: usize,
}

/// One of this number of entries has a prefix instead of a name.
const PREFIX_EVERY: usize = 3;
const CLIENT: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 7));

pub fn run(load: Load) -> Result<(), Failed> {
    let mut index = AclIndex::default();
    let mut questions = [("name", true), ("prefix", true), ("no entry", false)]
        .map(|(kind, is_allowed)| (kind, is_allowed, Vec::new()));
    for number in 0..load.entries {
        let user = format!("user-{}", number % load.users);
        let (topic, is_prefix) = (format!("team-{number}.orders"), number % PREFIX_EVERY == 0);
        index.insert(&Acl {
            resource_type: ResourceType::Topic,
            pattern_type: if is_prefix { PatternType::Prefixed } else { PatternType::Literal },
            resource: topic.as_str().into(),
            principal: format!("User:{user}").into(),
            host: "*".into(),
            operation: Operation::Read,
            permission: Permission::Allow,
        });
        if number % load.users >= load.active {
            continue;
        }
        let user = Principal::authenticated(&user)?;
        let [names, prefixes, without_entry] = &mut questions;
        match is_prefix {
            true => prefixes.2.push((user.clone(), format!("{topic}.eu"))),
            false => names.2.push((user.clone(), topic.clone())),
        }
        without_entry.2.push((user, format!("team-{number}.payments")));
    }
    println!("{} entries of {} users, {} of them active", load.entries, load.users, load.active);
    for (kind, is_allowed, questions) in questions {
        let decide = |(user, topic): &(Principal, String)| {
            let action = Action {
                operation: Operation::Read,
                resource_type: ResourceType::Topic,
                resource: topic,
            };
            index.allows(black_box(user), CLIENT, black_box(action), false)
        };
        if questions.iter().any(|question| decide(question) != is_allowed) {
            return Err(Failed(format!("wrong decisions: {kind}")));
        }
        let begin = cpu_time();
        for question in questions.iter().cycle().take(load.decisions) {
            black_box(decide(question));
        }
        let nanos = (cpu_time() - begin).as_secs_f64() * 1e9 / load.decisions as f64;
        println!("  {kind:<9} {nanos:5.0} ns per decision");
    }
    Ok(())
}

//! One session of the console on three nodes.

use std::time::Duration;

use serde_json::json;

use super::consoles::{Consoles, NODES, PASSWORD, cookie_of};
use crate::{
    identity_provider::IdentityProvider,
    wait::{wait_for, wait_until},
};

#[test]
fn a_session_outlasts_nodes_and_ends_everywhere() {
    let mut consoles = Consoles::with_passwords("sessions-shared");
    let of_ann = consoles.log_in(1, "ann");
    let of_ben = consoles.log_in(1, "ben");
    let replaced = consoles.log_in(1, "ann");
    let login = json!({"user": "ann", "password": PASSWORD});
    let ended = cookie_of(&consoles.send(1, &replaced, "/login", Some(&login)));
    assert_eq!(consoles.statuses(&replaced, "/topics"), [401; 3]);
    assert_eq!(consoles.statuses(&ended, "/topics"), [200; 3]);
    consoles.assert_sessions("cluster", 3);

    // The node of the logins misses the logout.
    consoles.cluster.kill(1);
    assert_eq!(consoles.user(2, &of_ben), "ben");
    wait_for("the logout is committed", || consoles.log_out(2, &ended).status, |seen| *seen == 200);
    assert_eq!(consoles.user(3, &ended), "");

    consoles.restart(&NODES);
    assert_eq!(consoles.statuses(&ended, "/topics"), [401; 3]);
    assert_eq!(consoles.users(&of_ann), ["ann"; 3]);
    assert_eq!(consoles.users(&of_ben), ["ben"; 3]);

    consoles.cluster.run("user delete ann --yes");
    assert_eq!(consoles.statuses(&of_ann, "/topics"), [401; 3]);
    consoles.cluster.run("user create ann --password-file password");
    assert_eq!(consoles.statuses(&of_ann, "/topics"), [401; 3], "another user of that name");
}

#[test]
fn a_login_works_on_one_node_without_a_quorum() {
    let mut consoles = Consoles::with_passwords("sessions-local");
    let shared = consoles.log_in(2, "ann");
    assert_eq!(consoles.users(&shared), ["ann"; 3]);

    consoles.cluster.kill(2);
    consoles.cluster.kill(3);
    let local = consoles.log_in(1, "ann");
    assert_eq!([consoles.user(1, &local), consoles.user(1, &shared)], ["ann"; 2]);
    consoles.assert_sessions("node", 1);
    let logout = consoles.log_out(1, &shared);
    assert!(logout.status == 503 && logout.head.contains("Max-Age=0"), "{}", logout.head);
    assert_eq!(consoles.user(1, &shared), "");

    consoles.restart(&[2, 3]);
    wait_for("the logout is repeated", || consoles.users(&shared), |seen| *seen == [""; 3]);
    let elsewhere = consoles.send(2, &local, "/topics", None).json();
    assert!(elsewhere["error"].as_str().unwrap().contains("only on node 1"), "{elsewhere}");
    assert_eq!(consoles.log_out(1, &local).status, 200);
    assert_eq!(consoles.user(1, &local), "");
}

#[test]
fn single_sign_on_moves_between_nodes_with_many_groups_and_a_private_authority() {
    let provider = IdentityProvider::start_with_tls();
    provider.change(|behavior| {
        behavior.groups = (0..300).map(|number| format!("department-of-team-{number}")).collect();
        behavior.lifetime = Duration::from_secs(4);
    });
    let mut settings = provider.settings();
    settings.push("sasl.enabled.mechanisms=PLAIN,OAUTHBEARER".to_owned());
    let consoles = Consoles::start("sessions-provider", settings);
    consoles.cluster.run("acl grant Group:department-of-team-299 all topic:t");
    consoles.cluster.run("acl grant Group:blocked all topic:t --deny");

    let cookie = cookie_of(&consoles.log_in_at(&provider));
    assert!(cookie.len() < 200, "{cookie}");

    // All nodes need each new token at the same time, and the provider accepts a refresh token once.
    let use_node = |node: usize| {
        wait_until("the token is renewed twice", || {
            assert_eq!(consoles.user(node, &cookie), "alice");
            provider.issued() >= 3
        });
    };
    std::thread::scope(|threads| {
        for node in NODES {
            threads.spawn(move || use_node(node));
        }
    });
    assert_eq!(provider.replays(), 0);

    // The registry runs inside the node, and must see the groups of the present token too.
    let schema = json!({"format": "AVRO", "text": "\"string\""});
    let register = || consoles.send(3, &cookie, "/subjects/t-value/versions", Some(&schema));
    wait_for("a group allows it", || register().status, |seen| *seen == 200);
    provider.change(|behavior| behavior.groups.push("blocked".to_owned()));
    wait_for(
        "a group denies it",
        || consoles.statuses(&cookie, "/subjects/t-value"),
        |seen| *seen == [403; 3],
    );

    provider.end_logins();
    wait_for(
        "the session ends",
        || consoles.statuses(&cookie, "/topics"),
        |seen| *seen == [401; 3],
    );
}

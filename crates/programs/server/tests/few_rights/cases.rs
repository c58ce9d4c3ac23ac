//! Each command and each route that reads, as the administrator, a team member and an auditor.

use std::{collections::BTreeSet, time::Duration};

use regex::Regex;
use serde_json::{Value, json};

use super::{
    NOT_AUTHORIZED, PASSWORD, SharedNode, USERS,
    answers::{Answer, Outcome},
};
use crate::{
    connect_worker::{NEW_CONNECTOR, Worker},
    interfaces::commands,
    program::Node,
    terminal::Terminal,
    tier::Store,
    wait::{Wait, wait_for_text},
};

const CASES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/few_rights/cases.txt");

/// The time in which a difference must end. The console of each user takes its snapshots at its own times.
const SETTLING_TIME: Duration = Duration::from_secs(20);

/// These commands run a node or write its files, and use no login. `console` serves the routes, and `top` has a check of its own.
const WITHOUT_CASE: [&str; 5] = ["start", "dev", "cluster init", "console", "top"];

const FILES: [(&str, &str); 6] = [
    ("sink.properties", NEW_CONNECTOR),
    ("order.avsc", r#""string""#),
    ("next.avsc", r#"["string", "int"]"#),
    ("topics.yaml", "topics: [{name: team.orders, partitions: 2}, {name: team.new}]"),
    ("acls.yaml", "acls: [{user: member, operations: [read], resource: 'topic:team.orders'}]"),
    ("client.properties", "bootstrap.servers=127.0.0.1:1"),
];

/// A line of the list.
struct Case {
    /// For the team member and the auditor.
    expected: [Outcome; 2],
    /// The arguments of a command, or the path of a route.
    request: &'static str,
    ignored: Vec<&'static str>,
}

impl Case {
    fn all() -> Vec<Self> {
        let parse = |line: &'static str| {
            let (line, ignored) = line.split_once(" | ").unwrap_or((line, ""));
            let (member, rest) = line.split_once(' ').unwrap();
            let (auditor, request) = rest.trim_start().split_once(' ').unwrap();
            let expected = [member, auditor].map(Outcome::parse);
            Self {
                expected,
                request: request.trim(),
                ignored: ignored.split_whitespace().collect(),
            }
        };
        let lines = std::fs::read_to_string(CASES).unwrap().leak().lines();
        lines.filter(|line| !line.is_empty() && !line.starts_with('#')).map(parse).collect()
    }

    fn is_route(&self) -> bool {
        self.request.starts_with('/')
    }
}

/// The node, with a mirror of another one, and a worker of Kafka Connect.
struct Fixture {
    node: SharedNode,
    /// The cookie of each user.
    sessions: Vec<String>,
    worker: Worker,
    _source: Node,
    _store: Store,
}

impl Fixture {
    fn start() -> Self {
        let store = Store::new("few-rights");
        let worker = Worker::start();
        let node = SharedNode::with_teams(&[&store.settings()[0], &worker.setting()]);
        let source = Node::start_with_registry(&node.0.directory.0.join("source"));
        for (name, text) in FILES {
            node.write(name, text);
        }

        for command in [
            &format!(
                "profile set source -b {} --set schema.registry.url={}",
                source.address, source.registry
            ),
            "topic create copied fresh -P source",
            "schema register team.load-value order.avsc -P source",
            "mirror create old --from source --match copied --no-check --no-acls --yes",
            "schema register team.orders-value order.avsc",
            "schema register team.orders-value next.avsc",
            "topic alter team.orders -c remote.storage.enable=true",
            "topic create team.load",
            "group seek team.queue --share --topic team.orders --to start --yes",
            "quota set user/member producer_byte_rate=100MB",
        ] {
            node.expect("admin", command, 0, "");
        }
        wait_for_text("the mirror", "copied", || node.run("admin", "topic list").text);

        let log_in = |user| {
            let login = json!({"user": user, "password": PASSWORD});
            let head = node.0.send("POST", "/login", &login).head;
            let cookie = head.lines().find_map(|line| line.strip_prefix("set-cookie: "));
            cookie.unwrap().split_once(';').unwrap().0.to_owned()
        };
        let sessions = USERS.map(log_in).to_vec();
        Self { node, sessions, worker, _source: source, _store: store }
    }

    fn ask(&self, user: &str, case: &Case) -> Answer {
        if case.is_route() {
            let mut answer = self.get(user, case.request);
            // The list of events is an array, so another route has its notices.
            if case.request.starts_with("/events?") {
                answer.remarks = self.get(user, "/events/origin").body["unchecked"].to_string();
            }
            return answer;
        }

        let arguments =
            case.request.replace("CONSOLE", &self.node.0.url()).replace("WORKER", &self.worker.url);
        let output =
            self.node.command(user, &arguments).env("CHRONIK_FORMAT", "json").output().unwrap();
        let code = output.status.code().unwrap();
        let remarks = String::from_utf8(output.stderr).unwrap();
        let is_refused =
            code == NOT_AUTHORIZED || (code != 0 && remarks.contains("not authorized"));
        Answer { code, is_refused, body: parse(&output.stdout), remarks }
    }

    fn get(&self, user: &str, path: &str) -> Answer {
        let cookie = &self.sessions[USERS.iter().position(|name| *name == user).unwrap()];
        let headers = format!("Host: 127.0.0.1\r\nCookie: {cookie}\r\n");
        let response = self.node.0.request(&format!("GET /api/v1{path}"), &headers, "");

        let body = parse(&response.body);
        Answer {
            code: response.status.into(),
            is_refused: response.status == 403,
            body,
            remarks: String::new(),
        }
    }

    /// Waits until the console of each user has read everything once.
    fn wait_for_snapshots(&self) {
        for user in USERS {
            let groups = || self.get(user, "/groups").body.to_string();
            wait_for_text("the groups", "team.billing", groups);
        }
        for user in USERS {
            let has_rates =
                || self.get(user, "/topics/team.table").body["records_in"]["now"].is_number();
            crate::wait::wait_until("the second snapshot", has_rates);
        }
    }

    /// The cluster works between two requests, so only a difference that remains counts.
    fn check(&self, case: &Case, are_refused: bool) -> Vec<String> {
        let observe = || {
            let differences = self.differences(case, are_refused);
            differences.iter().for_each(|difference| eprintln!("not yet equal: {difference}"));
            differences
        };
        let wait = Wait::new(case.request).timeout(SETTLING_TIME);
        wait.try_until(observe, Vec::is_empty).unwrap_or_else(|remaining| remaining)
    }

    /// The differences from the list, for the users whose request is refused, or for the others.
    fn differences(&self, case: &Case, are_refused: bool) -> Vec<String> {
        let mut users: Vec<_> = USERS[1..].iter().zip(case.expected).collect();
        users.retain(|(_, expected)| (*expected == Outcome::Refused) == are_refused);
        if users.is_empty() {
            return Vec::new();
        }

        let request = case.request;
        if are_refused && case.expected != [Outcome::Refused; 2] {
            // The other user has shown that the case is valid.
            users.retain(|(user, _)| !self.ask(user, case).is_refused);
            return users
                .iter()
                .map(|(user, _)| format!("{request} is not refused for {user}"))
                .collect();
        }

        let of_admin = self.ask("admin", case);
        let mut failures = Vec::new();
        if of_admin.is_refused || of_admin.remarks.contains("Usage:") {
            failures.push(format!("{request} is no valid case: {of_admin:?}"));
        }

        for (user, expected) in users {
            let answer = self.ask(user, case);
            let outcome = answer.compare(&of_admin, &case.ignored);
            if outcome != Ok(expected) {
                failures.push(format!(
                    "{request} as {user}: {outcome:?} instead of {expected:?}\n  {answer:?}\n  {of_admin:?}"
                ));
            }
            if *user == "member" && answer.names_others() {
                failures.push(format!("{request} names the other team: {answer:?}"));
            }
        }
        failures
    }
}

fn parse(output: &[u8]) -> Value {
    let values =
        serde_json::Deserializer::from_slice(output).into_iter().collect::<Result<Vec<Value>, _>>();
    match values {
        Ok(mut values) if values.len() <= 1 => values.pop().unwrap_or_default(),
        Ok(values) => Value::Array(values),
        Err(_) => String::from_utf8_lossy(output).into(),
    }
}

/// The commands and the routes of the description that no case covers.
fn uncovered(cases: &[Case], description: &Value) -> BTreeSet<String> {
    let mut missing = BTreeSet::new();
    for (words, command) in commands::all() {
        let name = words.trim_start_matches("chronik ");
        let is_case = |case: &Case| format!("{} ", case.request).starts_with(&format!("{name} "));
        if !command.has_subcommands() && !WITHOUT_CASE.contains(&name) && !cases.iter().any(is_case)
        {
            missing.insert(words);
        }
    }

    let parameter = Regex::new(r"\{\w+\}").unwrap();
    for (path, operations) in description["paths"].as_object().unwrap() {
        let pattern =
            Regex::new(&format!(r"^{}(\?|$)", parameter.replace_all(path, "[^/]+"))).unwrap();
        if operations["get"].is_object() && !cases.iter().any(|case| pattern.is_match(case.request))
        {
            missing.insert(path.clone());
        }
    }
    missing
}

#[test]
fn each_command_and_route_answers_as_for_the_administrator_or_says_what_it_could_not_check() {
    let fixture = Fixture::start();
    let cases = Case::all();
    let missing = uncovered(&cases, &fixture.get("admin", "/openapi.json").body);
    assert!(missing.is_empty(), "add these to few_rights/cases.txt: {missing:?}");
    fixture.wait_for_snapshots();

    // A tool that can do its job causes no denial.
    let mut failures: Vec<String> =
        cases.iter().flat_map(|case| fixture.check(case, false)).collect();
    for user in &USERS[1..] {
        let command = format!("unset CHRONIK_BOOTSTRAP CHRONIK_REGISTRY; chronik top -P {user}");
        let mut top = Terminal::run(&fixture.node.0.node, &fixture.node.0.directory, &command);
        // A screen can arrive in parts, so each text is awaited.
        top.wait_for("team.queue");
        let screen = top.wait_for(".table has 200 rows with an error");
        match *user {
            "auditor" => drop(top.wait_for("other.")),
            _ => assert!(!screen.contains("other."), "{screen}"),
        }
    }
    failures.extend(fixture.node.denials());

    failures.extend(cases.iter().flat_map(|case| fixture.check(case, true)));
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

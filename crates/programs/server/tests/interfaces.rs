//! Interfaces on which configurations, scripts and dashboards rely: `interfaces.txt` lists them, and an entry may
//! disappear only with a step in the changelog. The entries and the references of keys and metrics come from the
//! definitions and from a running cluster.

pub mod commands;
mod effects;
mod json;
mod keys;
mod metrics;
mod quoted;
mod removals;
mod routes;

use std::{
    collections::BTreeSet,
    io::{Read, Write},
    net::TcpStream,
    path::{Path, PathBuf},
};

use crate::program::{Cluster, SETTINGS, free_port};

/// The command that writes the generated files.
const UPDATE: &str = "UPDATE=1 cargo test --workspace --test program interfaces::";
const LIST: &str = "crates/programs/server/tests/interfaces.txt";

/// Lines of the list.
type Entries = BTreeSet<String>;

fn in_repository(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..").join(path)
}

fn is_update() -> bool {
    std::env::var_os("UPDATE").is_some()
}

/// Compares a generated file with its current text, or writes it.
fn check_file(path: &str, current: &str) {
    if is_update() {
        return std::fs::write(in_repository(path), current).unwrap();
    }
    let stored = std::fs::read_to_string(in_repository(path)).unwrap_or_default();
    let known: BTreeSet<_> = stored.lines().collect();
    let new: Vec<_> = current.lines().filter(|line| !known.contains(line)).collect();
    assert!(stored == current, "{path} is not current; run `{UPDATE}`\n{}", new.join("\n"));
}

/// One request to an admin listener. Returns the head and the body of the response.
fn http(port: u16, request: &str) -> (String, String) {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
    let accept = "Accept: application/openmetrics-text, */*";
    stream.write_all(format!("{request} HTTP/1.0\r\n{accept}\r\n\r\n").as_bytes()).unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    let (head, body) = response.split_once("\r\n\r\n").unwrap();
    (head.to_owned(), body.to_owned())
}

/// A cluster with an authorizer, and the ports of its admin listeners.
fn start_cluster() -> (Cluster, [u16; 3]) {
    let ports = [(); 3].map(|()| free_port());
    let admin = ports.map(|port| format!("admin.listener=127.0.0.1:{port}"));
    let common = ["group.initial.rebalance.delay.ms=0", "default.replication.factor=3"];
    let mut settings = admin.each_ref().map(|admin| [&[&**admin], &SETTINGS[..], &common].concat());
    let registry = format!("schema.registry.listener=127.0.0.1:{}", free_port());
    let proxy_port = free_port();
    let proxy = format!("http.proxy.listener=127.0.0.1:{}", proxy_port);
    settings[0].extend([&*registry, &*proxy]);

    let cluster = Cluster::start_each("interfaces", settings.each_ref().map(Vec::as_slice));
    http(proxy_port, "GET /");
    (cluster, ports)
}

#[test]
fn each_new_interface_is_listed_and_each_removal_is_in_the_changelog() {
    let stored = std::fs::read_to_string(in_repository(LIST)).unwrap();
    let listed: Entries =
        stored.lines().filter(|line| !line.starts_with('#')).map(str::to_owned).collect();
    let (mut cluster, admin_ports) = start_cluster();
    let mut current = keys::entries(&listed);
    current.extend(commands::entries(&cluster));
    current.extend(routes::entries(admin_ports[0]));
    current.extend(json::of_healthy_cluster(&cluster));
    // Some metrics exist only on the active controller, and only after requests.
    let metrics = metrics::read(&admin_ports);
    current.extend(metrics.series.iter().cloned());
    current.extend(json::after_failure(&mut cluster));

    let changelog = std::fs::read_to_string(in_repository("CHANGELOG.md")).unwrap();
    let gone = removals::unannounced(&listed, &current, &changelog);
    assert!(
        gone.is_empty(),
        "users rely on these entries of {LIST}. Keep each, or name it in backticks under \"Action needed\" of the \
         next release in CHANGELOG.md:\n{}",
        gone.join("\n")
    );
    let lines: String = current.iter().map(|entry| format!("{entry}\n")).collect();
    let head = format!(
        "# Interfaces of the next release. The removal of an entry that a release has had needs a step in the changelog.\n\
         # `{UPDATE}` writes this file.\n"
    );
    check_file(LIST, &(head + &lines));
    check_file("docs/metrics.md", &metrics.reference());
}

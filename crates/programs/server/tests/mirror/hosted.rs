//! A source with few APIs in old versions: a node behind a gateway that changes its response to ApiVersions.

use std::io::{self, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::thread;

use super::Site;
use crate::program::free_port;

const API_VERSIONS: i16 = 18;
const DESCRIBE_CONFIGS: i16 = 32;
const UNSUPPORTED_VERSION: i16 = 35;
/// The key and the highest version of each API, as clients of Azure Event Hubs log them.
const APIS: [(i16, i16); 18] = [
    (0, 5),
    (1, 6),
    (2, 2),
    (3, 5),
    (8, 3),
    (9, 3),
    (10, 1),
    (11, 2),
    (12, 1),
    (13, 1),
    (14, 1),
    (15, 1),
    (16, 1),
    (API_VERSIONS, 0),
    (19, 2),
    (20, 2),
    (23, 0),
    (DESCRIBE_CONFIGS, 2),
];

fn read_frame(stream: &mut TcpStream) -> io::Result<Vec<u8>> {
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    let mut frame = vec![0; u32::from_be_bytes(length) as usize];
    stream.read_exact(&mut frame)?;
    Ok(frame)
}

fn write_frame(stream: &mut TcpStream, frame: &[u8]) -> io::Result<()> {
    stream.write_all(&[&(frame.len() as u32).to_be_bytes(), frame].concat())
}

/// Closes the connection at a request that it has not offered.
fn serve(mut client: TcpStream, port: u16, apis: &[(i16, i16)]) -> io::Result<()> {
    let mut node = TcpStream::connect(("127.0.0.1", port))?;
    loop {
        let request = read_frame(&mut client)?;
        let [key, version] = [0, 2].map(|at| i16::from_be_bytes([request[at], request[at + 1]]));
        let response = if key == API_VERSIONS {
            let error = if version == 0 { 0 } else { UNSUPPORTED_VERSION };
            let head = [error, 0, apis.len() as i16];
            let words = head.into_iter().chain(apis.iter().flat_map(|&(key, max)| [key, 0, max]));
            request[4..8].iter().copied().chain(words.flat_map(i16::to_be_bytes)).collect()
        } else if apis.iter().any(|&(offered, max)| offered == key && version <= max) {
            write_frame(&mut node, &request)?;
            read_frame(&mut node)?
        } else {
            return Ok(());
        };
        write_frame(&mut client, &response)?;
    }
}

/// The source, and a cluster in which its gateway has the profile `source`.
fn start_pair(name: &str, apis: &'static [(i16, i16)]) -> (Site, Site) {
    let gateway = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = gateway.local_addr().unwrap();
    let [direct, inner] = [free_port(), free_port()];
    let mut source = Site::start(
        &format!("{name}-source"),
        &[
            &format!("listeners=PLAINTEXT://127.0.0.1:{direct},GATEWAY://127.0.0.1:{inner}"),
            &format!("advertised.listeners=PLAINTEXT://127.0.0.1:{direct},GATEWAY://{address}"),
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,GATEWAY:PLAINTEXT",
        ],
    );
    source.node.address = format!("127.0.0.1:{direct}");
    thread::spawn(move || {
        for client in gateway.incoming().flatten() {
            thread::spawn(move || serve(client, inner, apis));
        }
    });

    let local = Site::start_with_short_timers(name, &[]);
    local.run(&format!("profile set source -b {address}"));
    (source, local)
}

#[test]
fn a_mirror_copies_what_the_source_offers_and_names_the_rest() {
    let (source, local) = start_pair("hosted", &APIS[..APIS.len() - 1]);
    source.run("produce orders a && chronik consume orders -g billing --from start -n 1");
    local.run("mirror check --from source --no-acls");
    local.expect("mirror create old --from source", 0, "no DescribeAcls API");
    local.retry_until("consume orders --all -q", "a\n");
    let status = local.retry_until("mirror status old", "no API for ACLs");
    assert!(status.contains("leader epochs") && status.contains("unlimited retention"), "{status}");
    local.expect("config get topic/orders retention.ms", 0, "-1");

    // The copy begins again, as after a restart.
    local.run("mirror pause old && chronik mirror resume old");
    source.run("produce orders b");
    local.retry_until("consume orders --all -q", "a\nb\n");
    local.run("cluster health && chronik mirror verify old && chronik mirror promote old --yes");
    assert_eq!(local.run("consume orders -g billing -n 1 -q"), "b\n");
}

#[test]
fn commands_use_the_versions_that_the_cluster_has() {
    let (_source, local) = start_pair("old-versions", &APIS);
    let commands = [
        "topic create orders",
        "produce orders a",
        "consume orders --all --committed",
        "consume orders -g billing --from start -n 1",
        "topic list",
        "topic describe orders",
        "partition list",
        "config show topic/orders",
        "config get topic/orders retention.ms",
        "group list",
        "group describe billing",
        "group seek billing --to start --yes",
        "cluster status",
        "cluster health",
        "cluster versions",
        "doctor",
        "topic delete orders --yes",
    ];
    let failure = |command: &&str| {
        let output = local.shell(&format!("timeout 60 chronik -P source {command}"));
        (output.code != 0).then(|| format!("{command}: {}", output.text))
    };
    assert_eq!(commands.iter().filter_map(failure).collect::<String>(), "");
    local.expect("-P source acl list", 1, "does not support DescribeAcls");
}

//! Brokers with the variables of a Compose file for ZooKeeper.

use std::{
    collections::BTreeMap,
    fs::File,
    io::{self, Read, Write},
    net::{TcpListener, TcpStream},
    path::PathBuf,
    sync::Arc,
};

use bytes::{Buf, BufMut, Bytes};
use parking_lot::Mutex;

use crate::process::{Process, SpawnGuarded as _};
use crate::program::{Directory, free_port, isolated};
use crate::wait::{wait_for, wait_for_text, wait_until};

/// The data of each znode, by its path.
type Znodes = Arc<Mutex<BTreeMap<Bytes, Bytes>>>;

/// The data of a znode whose session ends after the first read.
const KILLED: Bytes = Bytes::from_static(b"a broker that was killed");

/// Serves the ephemeral znodes of ZooKeeper. A session ends with its connection.
fn start_zookeeper(port: u16) -> Znodes {
    let listener = TcpListener::bind(("127.0.0.1", port)).unwrap();
    let znodes = Znodes::default();
    let served = Arc::clone(&znodes);
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let znodes = Arc::clone(&served);
            std::thread::spawn(move || {
                let mut created = Vec::new();
                let _ = serve_session(stream, &znodes, &mut created);
                znodes.lock().retain(|path, _| !created.contains(path));
            });
        }
    });
    znodes
}

fn serve_session(
    mut stream: TcpStream,
    znodes: &Znodes,
    created: &mut Vec<Bytes>,
) -> io::Result<()> {
    const SESSION_TIMEOUT_MS: i32 = 200;
    const CREATE: i32 = 1;
    const READ: i32 = 4;
    const NO_NODE: i32 = -101;
    const NODE_EXISTS: i32 = -110;
    let take_bytes = |request: &mut Bytes| {
        let length = request.get_u32() as usize;
        request.split_to(length)
    };

    receive(&mut stream)?;
    send(&mut stream, &[[0; 4], SESSION_TIMEOUT_MS.to_be_bytes()].concat())?;
    loop {
        let mut request = receive(&mut stream)?;
        let mut response = request.split_to(4).to_vec();
        response.put_i64(0);
        let kind = request.get_i32();
        match kind {
            CREATE => {
                let path = take_bytes(&mut request);
                let mut znodes = znodes.lock();
                if znodes.contains_key(&path) {
                    response.put_i32(NODE_EXISTS);
                } else {
                    znodes.insert(path.clone(), take_bytes(&mut request));
                    created.push(path);
                    response.put_i32(0);
                }
            }
            READ => match znodes.lock().get(&take_bytes(&mut request)) {
                Some(data) => {
                    response.put_i32(0);
                    response.put_u32(data.len() as u32);
                    response.put_slice(data);
                }
                None => response.put_i32(NO_NODE),
            },
            _ => response.put_i32(0),
        }
        if kind == READ {
            znodes.lock().retain(|_, data| *data != KILLED);
        }
        send(&mut stream, &response)?;
    }
}

fn receive(stream: &mut TcpStream) -> io::Result<Bytes> {
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    let mut frame = vec![0; u32::from_be_bytes(length) as usize];
    stream.read_exact(&mut frame)?;
    Ok(frame.into())
}

fn send(stream: &mut TcpStream, frame: &[u8]) -> io::Result<()> {
    stream.write_all(&[&(frame.len() as u32).to_be_bytes(), frame].concat())
}

/// A service of a Compose file. Its name selects its volume.
struct Broker {
    process: Process,
    log: PathBuf,
}

impl Broker {
    /// `variables` are separated by blanks.
    fn start(directory: &Directory, name: &str, variables: &str) -> Self {
        let log = directory.0.join(format!("{name}.log"));
        let file = File::create(&log).unwrap();
        let process = isolated("chronik")
            .env("KAFKA_LISTENERS", "PLAINTEXT://127.0.0.1:0")
            .env("KAFKA_ADMIN_LISTENER", "")
            .env("KAFKA_SCHEMA_REGISTRY_LISTENER", "")
            .env("KAFKA_JOURNAL_FILE_BYTES", "16777216")
            .env("KAFKA_LOG_DIRS", directory.0.join(name))
            .envs(variables.split_whitespace().map(|pair| pair.split_once('=').unwrap()))
            .arg("start")
            .stdout(file.try_clone().unwrap())
            .stderr(file)
            .spawn_guarded();
        Self { process, log }
    }

    fn output(&self) -> String {
        std::fs::read_to_string(&self.log).unwrap()
    }

    #[track_caller]
    fn ready(self) -> Self {
        wait_for_text("the broker", "chronik ready", || self.output());
        self
    }

    /// Waits for the exit with this cause, and returns the output.
    #[track_caller]
    fn refused(mut self, cause: &str) -> String {
        let status = wait_for("the exit", || self.process.try_wait().unwrap(), Option::is_some);
        let output = self.output();
        assert_eq!(status.unwrap().code(), Some(3), "{output}");
        assert!(output.contains(cause) && output.contains("Keep one broker"), "{output}");
        output
    }
}

#[test]
fn only_the_first_broker_of_a_zookeeper_starts() {
    // The variables of Confluent, Bitnami and wurstmeister.
    for (connect, first, second) in [
        ("KAFKA_ZOOKEEPER_CONNECT", "KAFKA_BROKER_ID=2", "KAFKA_BROKER_ID=1"),
        ("KAFKA_CFG_ZOOKEEPER_CONNECT", "KAFKA_CFG_BROKER_ID=0", "KAFKA_CFG_BROKER_ID=1"),
        ("KAFKA_ZOOKEEPER_CONNECT", "", ""),
    ] {
        let directory = Directory::new("zookeeper");
        let port = free_port();
        start_zookeeper(port);
        let connect = format!("{connect}=127.0.0.1:{port}");

        let _first = Broker::start(&directory, "first", &format!("{connect} {first}")).ready();
        let second = Broker::start(&directory, "second", &format!("{connect} {second}"));
        assert!(!second.refused("runs with the same ZooKeeper").contains("chronik ready"));
    }
}

#[test]
fn a_broker_waits_for_the_end_of_its_earlier_session() {
    let directory = Directory::new("zookeeper-killed");
    let port = free_port();
    let znodes = start_zookeeper(port);
    let path = Bytes::from("/chronik-broker");
    znodes.lock().insert(path.clone(), KILLED);

    let connect = format!("KAFKA_ZOOKEEPER_CONNECT=127.0.0.1:{port}");
    let _broker = Broker::start(&directory, "only", &connect).ready();
    assert!(znodes.lock()[&path].starts_with(b"broker 1 "));
}

#[test]
fn a_refused_broker_does_not_replace_the_first_one_during_its_restart() {
    let directory = Directory::new("zookeeper-restart");
    let port = free_port();
    let znodes = start_zookeeper(port);
    let connect = format!("KAFKA_ZOOKEEPER_CONNECT=127.0.0.1:{port}");
    // The second volume has data, as after an earlier release. A second start of the first broker marks nothing.
    drop(Broker::start(&directory, "second", "").ready());
    let first = Broker::start(&directory, "first", &connect).ready();
    Broker::start(&directory, "second", &connect).refused("runs with the same ZooKeeper");
    Broker::start(&directory, "first", &connect).refused("runs with the same ZooKeeper");

    drop(first);
    wait_until("the end of the session", || znodes.lock().is_empty());
    Broker::start(&directory, "second", &connect).refused("at an earlier start");
    let _first = Broker::start(&directory, "first", &connect).ready();

    // The remedy ends the refusal, and another path in ZooKeeper is another cluster.
    drop(Broker::start(&directory, "second", "").ready());
    Broker::start(&directory, "second", &format!("{connect}/other")).ready();
}

#[test]
fn without_a_response_only_the_broker_with_the_id_1_starts() {
    let directory = Directory::new("zookeeper-removed");
    let connect = format!("KAFKA_ZOOKEEPER_CONNECT=127.0.0.1:{}", free_port());
    let start = |name, id| Broker::start(&directory, name, &format!("{connect} {id}"));

    let first = start("one", "KAFKA_BROKER_ID=1");
    let others =
        [start("zero", "KAFKA_BROKER_ID=0"), start("two", "KAFKA_BROKER_ID=2"), start("none", "")];

    first.ready();
    for other in others {
        other.refused("only the broker with broker.id=1 starts without it");
    }
    Broker::start(&directory, "zero", "KAFKA_BROKER_ID=0").ready();
}

#[test]
fn a_late_zookeeper_stays_with_the_broker_that_has_started_without_it() {
    let directory = Directory::new("zookeeper-repaired");
    let port = free_port();
    let connect = format!("KAFKA_ZOOKEEPER_CONNECT=127.0.0.1:{port}");
    let start = |id| Broker::start(&directory, id, &format!("{connect} KAFKA_BROKER_ID={id}"));
    let mut first = start("1").ready();

    start_zookeeper(port);
    start("2").refused("runs with the same ZooKeeper");
    assert!(first.process.try_wait().unwrap().is_none());
}

#[test]
fn a_broker_stops_if_a_late_zookeeper_has_another_one() {
    let directory = Directory::new("zookeeper-late");
    let port = free_port();
    let variables = format!("KAFKA_ZOOKEEPER_CONNECT=127.0.0.1:{port} KAFKA_BROKER_ID=1");
    let started = ["first", "second"].map(|name| Broker::start(&directory, name, &variables));
    let mut brokers = started.map(Broker::ready);

    start_zookeeper(port);
    let find_ended =
        || brokers.iter_mut().position(|one| one.process.try_wait().unwrap().is_some());
    let ended = wait_for("the exit of one broker", find_ended, Option::is_some).unwrap();
    brokers.swap(0, ended);
    let [ended, mut running] = brokers;
    ended.refused("runs with the same ZooKeeper");
    assert!(running.process.try_wait().unwrap().is_none());
}

#[test]
fn a_broker_is_refused_if_a_running_zookeeper_does_not_let_it_ask() {
    let directory = Directory::new("zookeeper-closed");
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let connect = format!("KAFKA_ZOOKEEPER_CONNECT={}", listener.local_addr().unwrap());
    std::thread::spawn(move || listener.incoming().for_each(drop));

    Broker::start(&directory, "only", &connect).refused("ZooKeeper runs, but cannot be asked");
}

//! Load for the schema registry and for the validation of records.

use std::collections::VecDeque;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use chronik_protocol::batch::BatchBuilder;

use crate::failed::Failed;
use crate::stats::Times;
use crate::{cluster, produce};

const IN_FLIGHT_MAX: usize = 8;

#[derive(clap::Args)]
pub struct Load {
    /// The address of the HTTP listener, or of the node.
    address: SocketAddr,
    #[arg(long, default_value_t = 3.0)]
    seconds: f64,
    #[command(subcommand)]
    command: Command,
}

#[derive(clap::Subcommand)]
enum Command {
    /// Send HTTP requests, one at a time on each connection. `#` in path and body becomes the number of the request.
    Http {
        path: String,
        /// Send POST requests with this body.
        #[arg(long)]
        body: Option<String>,
        #[arg(long, default_value_t = 1)]
        connections: usize,
    },
    /// Repeat one batch in the first partition of a topic, with acks=all.
    Batches {
        topic: String,
        /// The file with the value of all records.
        value: PathBuf,
        #[arg(long, default_value_t = 100)]
        records: usize,
    },
}

pub async fn run(load: Load) -> Result<(), Failed> {
    let measured = Duration::try_from_secs_f64(load.seconds)?;
    let times = match &load.command {
        Command::Http { path, body, connections } => std::thread::scope(|scope| {
            let client = || requests(load.address, path, body.as_deref(), measured);
            let threads: Vec<_> = (0..*connections).map(|_| scope.spawn(client)).collect();
            let mut times = Vec::new();
            for thread in threads {
                times.extend(thread.join().map_err(|_| Failed("a client has failed".into()))??);
            }
            Ok::<_, Failed>(times)
        })?,
        Command::Batches { topic, value, records } => {
            batches(load.address, topic, value, *records, measured).await?
        }
    };
    println!("{}", Times::new(times).line(measured));
    Ok(())
}

/// Returns the latencies. All responses must have the status 200.
fn requests(
    address: SocketAddr,
    path: &str,
    body: Option<&str>,
    measured: Duration,
) -> io::Result<Vec<Duration>> {
    let mut stream = BufReader::new(TcpStream::connect(address)?);
    let method = if body.is_some() { "POST" } else { "GET" };
    let (until, mut times) = (Instant::now() + measured, Vec::new());
    while Instant::now() < until {
        let number = (times.len() + 1).to_string();
        let [path, body] = [path, body.unwrap_or_default()].map(|text| text.replace('#', &number));
        let length = body.len();
        let request = format!(
            "{method} {path} HTTP/1.1\r\nHost: {address}\r\nContent-Length: {length}\r\n\r\n{body}"
        );
        let begin = Instant::now();
        stream.get_mut().write_all(request.as_bytes())?;
        let mut response = String::new();
        while stream.read_line(&mut response)? > "\r\n".len() {}
        let length = response.lines().find_map(|line| line.strip_prefix("content-length: "));
        let length = length.and_then(|text| text.parse().ok()).unwrap_or(0);
        stream.by_ref().take(length).read_to_string(&mut response)?;
        times.push(begin.elapsed());
        if !response.starts_with("HTTP/1.1 200") {
            return Err(io::Error::other(format!("{method} {path}: {response}")));
        }
    }
    Ok(times)
}

/// Returns the latencies of the batches.
async fn batches(
    leader: SocketAddr,
    topic: &str,
    value: &Path,
    records: usize,
    measured: Duration,
) -> Result<Vec<Duration>, Failed> {
    let (value, mut builder) = (std::fs::read(value)?, BatchBuilder::new());
    for _ in 0..records {
        builder.append(produce::now()?, None, Some(&value), &[])?;
    }
    let batch = builder.build()?;
    let connection = cluster::connect(&cluster::host_port(leader)).await?;
    let request = produce::request(topic, 0, -1, &batch)?;
    let request = connection.encode(produce::PRODUCE_VERSION, &request)?;
    produce::write_with_retries(&connection, &request).await?;
    let (until, mut sent, mut times) = (Instant::now() + measured, VecDeque::new(), Vec::new());
    loop {
        while sent.len() < IN_FLIGHT_MAX && Instant::now() < until {
            sent.push_back((Instant::now(), connection.start(&request).await?));
        }
        let Some((at, pending)) = sent.pop_front() else { return Ok(times) };
        produce::check(&connection.receive(pending).await?)?;
        times.push(at.elapsed());
    }
}

//! `chronik start`: runs a node until a signal or a storage failure.

use std::{
    io::{self, Write},
    num::NonZeroUsize,
    process,
    sync::atomic::Ordering::Relaxed,
    time::Duration,
};

use chronik_cli::{Exit, NodeArgs, print_error};
use chronik_client::{Connection, ConnectionOptions};
use chronik_config::{HostPort, NodeConfig};
use chronik_env::Env;
use chronik_net::BindError;
use tokio::{
    runtime::{Builder, Runtime},
    signal::unix::{Signal, SignalKind, signal},
};

use crate::{
    Running, StartError, config_command, healthcheck,
    logging::LogLevel,
    machine, permissions, private_files,
    setup::PendingSetup,
    zookeeper::{Registration, SeveralBrokers},
};

/// Time limit for the detection of another node at the same address.
const DETECTION_TIMEOUT: Duration = Duration::from_secs(1);
/// Time limit for blocking tasks that still run after the node has stopped.
const BLOCKING_TASKS_TIMEOUT: Duration = Duration::from_millis(500);

/// Runs a node until a signal or a storage failure stops it.
pub(crate) fn run(args: &NodeArgs) -> Exit {
    let config = match config_command::load(args) {
        Ok(config) => config,
        Err(error) => {
            print_error(&error);
            return Exit::Configuration;
        }
    };
    let level = match LogLevel::install(config.log_format, &config.log_level) {
        Ok(level) => level,
        Err(error) => {
            print_error(&format_args!("log.level: {error}"));
            return Exit::Configuration;
        }
    };
    for notice in &config.notices {
        tracing::warn!("{notice}");
    }
    if !config.exposures.is_empty() {
        let exposures: Vec<_> = config.exposures.iter().map(|found| found.text.as_str()).collect();
        tracing::warn!("{}; see docs/security.md", exposures.join("; "));
    }
    private_files::restrict_new();
    let runtime = match runtime_with(config.worker_threads) {
        Ok(runtime) => runtime,
        Err(error) => return not_started(&error),
    };
    let exit = runtime.block_on(run_node(&config, level));
    runtime.shutdown_timeout(BLOCKING_TASKS_TIMEOUT);
    exit
}

/// The async runtime of the node. With one thread there are no thread switches between tasks.
fn runtime_with(threads: Option<NonZeroUsize>) -> io::Result<Runtime> {
    let mut builder = match threads.map(NonZeroUsize::get) {
        Some(1) => Builder::new_current_thread(),
        Some(threads) => {
            let mut builder = Builder::new_multi_thread();
            builder.worker_threads(threads);
            builder
        }
        None => Builder::new_multi_thread(),
    };
    builder.enable_all().build()
}

fn not_started(error: &dyn std::error::Error) -> Exit {
    tracing::error!("node start failed: {error}");
    Exit::Failed
}

/// If the address belongs to another node, suggests what the user can do.
async fn explain_running_node(error: &StartError) {
    let StartError::Bind(BindError::InUse { listener }) = error else { return };
    let address = listener.split_once("://").and_then(|(_, address)| HostPort::parse(address));
    let Some(address) = address else { return };
    let options = ConnectionOptions::new("chronik-server", DETECTION_TIMEOUT);
    if Connection::open(&address, &options).await.is_ok() {
        print_error(&format_args!(
            "a node already runs at {address}\n  `chronik cluster status` shows it, `chronik topic list` its \
             topics. Another node needs other ports and its own data directory."
        ));
    }
}

async fn run_node(config: &NodeConfig, level: LogLevel) -> Exit {
    let mut signals = match Signals::new() {
        Ok(signals) => signals,
        Err(error) => return not_started(&error),
    };

    let readiness = healthcheck::StartedNode::default();
    if config.in_image {
        tokio::spawn(healthcheck::serve(readiness.clone()));
    }

    let env = Env::real();
    let setup = match PendingSetup::read(&env, config) {
        Ok(setup) => setup,
        Err(failure) => {
            print_error(&format_args!("setup.file: {failure}"));
            return Exit::Configuration;
        }
    };
    let mut registration = tokio::select! {
        registered = Registration::acquire(&env, config) => match registered {
            Ok(registration) => registration,
            Err(error) => return refuse(&error),
        },
        name = signals.next() => return exit_during_startup(name),
    };

    let open_files = machine::raise_open_files();
    let mut reserved_topics = chronik_cli::initial_dev_topics(&env);
    reserved_topics.extend(setup.iter().flat_map(PendingSetup::topics));
    let starting = Running::start(env.clone(), config, open_files, Some(level), reserved_topics);
    let running = tokio::select! {
        started = starting => match started {
            Ok(running) => running,
            Err(error) => {
                let exit = not_started(&error);
                explain_running_node(&error).await;
                permissions::explain(config).inspect(|text| print_error(text));
                return exit;
            }
        },
        name = signals.next() => return exit_during_startup(name),
    };
    readiness.get_or_init(|| running.readiness.clone());

    // Only a node that has started knows that the directories are its own.
    let own_config = config.clone();
    tokio::spawn(chronik_env::blocking(move || private_files::restrict_existing(&own_config)));

    let serve = async {
        let failed_setup = match &setup {
            Some(setup) if !setup.apply(&env, &running).await => Some(setup),
            _ => None,
        };
        running.readiness.awaits_setup.store(false, Relaxed);
        print_ready_line(&running, config);

        if let Some(setup) = failed_setup {
            setup.report_failure(&env, &running).await;
        }
        std::future::pending().await
    };
    let signal = tokio::select! {
        biased;
        signal = serve => signal,
        reason = running.failed() => exit_after_failure(&reason),
        error = registration.lost() => {
            let exit = refuse(&error);
            running.stop().await;
            return exit;
        }
        signal = signals.next() => signal,
    };
    let exit = stop(running, signal, signals).await;
    registration.release().await;
    exit
}

fn refuse(error: &SeveralBrokers) -> Exit {
    print_error(error);
    Exit::Configuration
}

/// No orderly stop is necessary, because nothing has been acknowledged.
fn exit_during_startup(signal: &str) -> Exit {
    tracing::info!("received {signal} during startup; exiting");
    Exit::Done
}

/// Prints the line that reports that clients can connect.
fn print_ready_line(running: &Running, config: &NodeConfig) {
    let addresses: Vec<_> = running
        .listeners()
        .iter()
        .map(|info| format!("{}://{}", info.name, info.address))
        .collect();
    // Not on standard output, whose only line scripts parse.
    if let Some(url) = running.console_url() {
        tracing::info!("web console at {url}");
    }
    if let Some(url) = running.registry_url() {
        tracing::info!("schema registry at {url}");
    }
    if let Some(url) = running.proxy_url() {
        tracing::info!("records over HTTP at {url}");
    }
    if let Some(notice) = chronik_cli::UNOPTIMIZED_NOTICE {
        tracing::info!("{notice}");
    }
    let mut stdout = io::stdout().lock();
    // Standard output can be closed.
    let _ = writeln!(
        stdout,
        "chronik ready: node {} listening on {}",
        config.node_id,
        addresses.join(",")
    );
    let _ = stdout.flush();
    if config.in_image {
        tracing::info!(
            "ready; for tools that wait for Kafka's log: [KafkaServer id={}] started, Kafka Server started, \
             Transitioning from RECOVERY to RUNNING",
            config.node_id
        );
    }
}

async fn stop(running: Running, signal: &str, mut signals: Signals) -> Exit {
    tracing::info!("received {signal}; stopping the node (a second signal stops it immediately)");
    tokio::spawn(async move {
        let name = signals.next().await;
        tracing::warn!("received {name} again; exiting immediately");
        process::exit(Exit::Interrupted as i32);
    });
    running.stop().await;
    tracing::info!("node stopped");
    Exit::Done
}

/// Exits the process: nothing can be acknowledged any more, and memory can differ from the disk.
fn exit_after_failure(reason: &str) -> ! {
    tracing::error!("the node has failed: {reason}");
    process::exit(Exit::Storage as i32)
}

/// The signals that stop the node.
struct Signals {
    terminate: Signal,
    interrupt: Signal,
}

impl Signals {
    fn new() -> io::Result<Self> {
        Ok(Self {
            terminate: signal(SignalKind::terminate())?,
            interrupt: signal(SignalKind::interrupt())?,
        })
    }

    async fn next(&mut self) -> &'static str {
        tokio::select! {
            _ = self.terminate.recv() => "SIGTERM",
            _ = self.interrupt.recv() => "SIGINT",
        }
    }
}

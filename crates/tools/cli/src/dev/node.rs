//! Process of one node of a temporary cluster.

use std::{
    io::{self, IoSlice},
    process::Stdio,
};

use chronik_env::{Env, OpenMode, env_var};
use tokio::{
    io::{AsyncBufReadExt, BufReader},
    process::{Child, ChildStderr},
};

use super::{
    cleanup::Cleanup,
    initial_topics,
    plan::{Plan, own_variables},
    secret,
};
use crate::{
    exit::Exit,
    failure::{Failure, Result},
    output::Output,
};

/// Bytes of the log that an error contains.
const LOG_SHOWN: usize = 2000;

/// A node with its process.
pub(super) struct Node {
    pub plan: Plan,
    process: Child,
}

impl Node {
    /// Starts the process and waits until clients can connect. The process ends with this value.
    pub async fn start(
        env: &Env,
        output: &Output,
        cleanup: &Cleanup,
        mut plan: Plan,
    ) -> Result<Self> {
        env.disk.create_dir_all(&plan.directory).map_err(|error| {
            Failure::other(format!("{}: {error}", plan.directory.display()))
                .help("`--keep DIR` or the variable TMPDIR selects the directory.")
        })?;
        let message = format!("node {} did not start", plan.id);
        let failed = |error| Failure::other(format!("{message}: {error}"));
        let mut process = spawn(cleanup, &plan).map_err(failed)?;
        plan.initial_topics = None;
        let write = |log| tokio::spawn(write_log(env.clone(), output.clone(), plan.clone(), log));
        let log = process.stderr.take().map(write);
        let mut ready = String::new();
        if let Some(output) = process.stdout.take() {
            BufReader::new(output).read_line(&mut ready).await.map_err(failed)?;
        }
        if !ready.is_empty() {
            return Ok(Self { plan, process });
        }
        let exit = match process.wait().await.map_err(failed)?.code() {
            Some(code) if code == Exit::Configuration as i32 => Exit::Configuration,
            _ => Exit::Failed,
        };
        let end = match log {
            Some(log) => log.await.unwrap_or_default(),
            None => Vec::new(),
        };
        Err(Failure::new(exit, format!("{message}\n{}", String::from_utf8_lossy(&end)).trim_end()))
    }

    pub fn is_running(&mut self) -> bool {
        matches!(self.process.try_wait(), Ok(None))
    }

    /// Ends the process without an orderly stop.
    pub async fn kill(&mut self) -> Result<()> {
        Ok(self.process.kill().await?)
    }
}

fn spawn(cleanup: &Cleanup, plan: &Plan) -> io::Result<Child> {
    let mut command = cleanup.command()?;
    command.arg("start").arg("--data-dir").arg(&plan.directory);
    for setting in plan.settings() {
        command.arg("--override").arg(setting);
    }
    for variable in own_variables() {
        command.env_remove(variable);
    }
    if env_var(secret::VARIABLE).is_none() {
        command.env(secret::VARIABLE, plan.secret.expose());
    }
    if let Some(path) = &plan.initial_topics {
        command.env(initial_topics::VARIABLE, path);
    }
    command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()
}

/// Appends the log output of a node to its file, and returns its end. Errors only shorten the file. Also prints the
/// warnings about keys of the user, such as those without effect.
async fn write_log(env: Env, output: Output, plan: Plan, log: ChildStderr) -> Vec<u8> {
    let file = env.disk.open(&plan.log(), OpenMode::CREATE).ok();
    let mut position = file.as_ref().and_then(|file| file.len().ok()).unwrap_or(0);
    let (mut log, mut line, mut end) = (BufReader::new(log), Vec::new(), Vec::new());
    while let Ok(1..) = log.read_until(b'\n', &mut line).await {
        if file
            .as_ref()
            .is_some_and(|file| file.write_all_at(&[IoSlice::new(&line)], position).is_ok())
        {
            position += line.len() as u64;
        }
        if let Some((_, warning)) =
            String::from_utf8_lossy(&line).split_once(" WARN chronik_server::start: ")
            && plan.id == 1
            && plan.overrides.iter().any(|(key, _)| warning.contains(key))
        {
            output.note(&format!("warning: {}", warning.trim_end()));
        }
        end.append(&mut line);
        end.drain(..end.len().saturating_sub(LOG_SHOWN));
    }
    end
}

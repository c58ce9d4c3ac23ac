//! `chronik why latency`.

use chronik_admin::findings::{Finding, LATENCY_CHECKS};
use chronik_types::HostPort;
use clap::Args;
use serde::Deserialize;

use super::{Diagnosis, console};
use crate::{context::Context, failure::Result};

/// The default port of `admin.listener`.
const CONSOLE_PORT: u16 = 9644;

/// Arguments of `why latency`.
#[derive(Args, Debug)]
pub struct LatencyArgs {
    /// The console of a node [default: port 9644 of the first broker]
    #[arg(long, value_name = "URL", env = "CHRONIK_CONSOLE", hide_env = true)]
    console: Option<String>,
}

#[derive(Deserialize)]
struct Latency {
    state: String,
    findings: Vec<Finding>,
}

pub(super) async fn diagnose(context: &Context, args: &LatencyArgs) -> Result<Diagnosis> {
    let url = args.console.clone().unwrap_or_else(|| {
        let host = context.bootstrap().first().map(|first| first.host.clone()).unwrap_or_default();
        format!("http://{}", HostPort { host, port: CONSOLE_PORT })
    });
    let Latency { state, findings } = console::get(context, &url, &["latency"]).await?;
    Ok(Diagnosis { about: "cluster".to_owned(), state, findings, checks: LATENCY_CHECKS.to_vec() })
}

//! `chronik why latency`.

use chronik_admin::{
    findings::{Finding, LATENCY_CHECKS},
    history::Scope,
    lookup::Unchecked,
};
use chronik_types::HostPort;
use clap::Args;
use serde::Deserialize;

use super::{Diagnosis, history::Period};
use crate::{console_api, context::Context, failure::Result, security::tokens::is_confidential};

/// The default port of `admin.listener`.
const CONSOLE_PORT: u16 = 9644;

/// Arguments of `why latency`.
#[derive(Args, Debug)]
pub struct LatencyArgs {
    /// The console of a node [default: port 9644 of the first broker]
    #[arg(long, value_name = "URL", env = "CHRONIK_CONSOLE", hide_env = true)]
    console: Option<String>,
    #[command(flatten)]
    period: Period,
}

#[derive(Deserialize)]
struct Latency {
    state: String,
    findings: Vec<Finding>,
}

pub(super) async fn diagnose(context: &Context, args: &LatencyArgs) -> Result<Diagnosis> {
    let about = "cluster".to_owned();
    if args.period.since.is_some() {
        // No console is needed, because its node can be the failed one.
        let state = "Latency according to the history of all nodes".to_owned();
        let diagnosis = Diagnosis {
            about,
            state,
            findings: Vec::new(),
            checks: Vec::new(),
            unchecked: Unchecked::default(),
            history: None,
        };
        return args.period.examine(context, &Scope::default(), diagnosis).await;
    }
    let url = args.console.clone().unwrap_or_else(|| {
        let host = context.bootstrap().first().map(|first| first.host.clone()).unwrap_or_default();
        let address = HostPort { host, port: CONSOLE_PORT };
        let clear_text = format!("http://{address}");
        // The admin listener inherits the TLS of the clients, unless it is on the loopback address.
        let has_tls =
            context.connection_options().security.tls.is_some() && !is_confidential(&clear_text);
        if has_tls { format!("https://{address}") } else { clear_text }
    });
    let Latency { state, findings } = console_api::get(context, &url, &["latency"]).await?;
    Ok(Diagnosis {
        about,
        state,
        findings,
        checks: LATENCY_CHECKS.to_vec(),
        unchecked: Unchecked::default(),
        history: None,
    })
}

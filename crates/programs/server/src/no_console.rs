//! Absence of the web console, in programs without the feature `console`.

use std::{net::IpAddr, sync::Arc};

use axum::{Router, http::HeaderMap};
use chronik_broker::Node;
#[cfg(feature = "cli")]
use chronik_cli::{ConsoleArgs, Failure, Global};
use chronik_config::NodeConfig;
use chronik_env::{DecompressionBudget, Env};
use chronik_net::ListenerInfo;
use tokio::sync::RwLock;

#[derive(Clone)]
pub(crate) enum Console {}

impl Console {
    pub fn router(&self) -> Router {
        match *self {}
    }

    pub async fn check_administrator(
        &self,
        _: &HeaderMap,
        _: IpAddr,
    ) -> Result<Option<String>, String> {
        match *self {}
    }
}

pub(crate) fn of_node(
    _: &Env,
    _: &NodeConfig,
    _: &[Arc<ListenerInfo>],
    _: &Arc<RwLock<Option<Node>>>,
    _: &Arc<DecompressionBudget>,
) -> Option<Console> {
    None
}

#[cfg(feature = "cli")]
pub(crate) async fn run(_: &Global, _: &ConsoleArgs) -> Result<(), Failure> {
    Err(Failure::other("this program was built without the console"))
}

#[cfg(feature = "cli")]
pub(crate) fn run_filter_process() -> Option<std::process::ExitCode> {
    None
}

//! The schema registry in the eyes of one user: its client, the decoder of records and the names of the subjects.

use std::{sync::Arc, time::Duration};

use chronik_env::{Clock, Env};
use chronik_registry_client::{Decoder, Registry, Request, Transport};
use chronik_security::Caller;
use chronik_types::Monotonic;
use futures_util::future::BoxFuture;
use tokio::sync::{Mutex, watch};

use crate::{
    Options,
    failure::Result,
    own_node::{Access, OwnNode},
};

/// The time for which the names are not read again, so that scrolling and typing do not list all subjects.
const NAMES_LIFETIME: Duration = Duration::from_secs(5);

pub(crate) struct Schemas {
    pub registry: Registry,
    pub decoder: Decoder,
    clock: Arc<dyn Clock>,
    /// The last list of subjects.
    names: Mutex<Option<Names>>,
}

struct Names {
    end: Monotonic,
    with_deleted: bool,
    all: Arc<[String]>,
}

impl Schemas {
    /// `None` if the console has no registry.
    pub fn new(env: &Env, options: &Options, access: watch::Receiver<Access>) -> Option<Self> {
        let registry = match options.own_node.clone() {
            Some(node) => Registry::new("the registry", Arc::new(InProcess { node, access })),
            None => options.registry.clone()?,
        };

        let decoder = Decoder::new(registry.clone(), Arc::clone(&env.clock));
        Some(Self { registry, decoder, clock: Arc::clone(&env.clock), names: Mutex::default() })
    }

    /// The subjects that the user may read, in order.
    pub async fn names(&self, with_deleted: bool) -> Result<Arc<[String]>> {
        let mut names = self.names.lock().await;
        let now = self.clock.monotonic();
        if let Some(known) = &*names
            && known.with_deleted == with_deleted
            && now < known.end
        {
            return Ok(Arc::clone(&known.all));
        }

        let all: Arc<[String]> = self.registry.subjects(with_deleted).await?.into_iter().collect();
        let end = self.clock.monotonic().after(NAMES_LIFETIME);
        *names = Some(Names { end, with_deleted, all: Arc::clone(&all) });
        Ok(all)
    }

    /// Lets the next list show a change of the user.
    pub async fn changed(&self) {
        *self.names.lock().await = None;
    }
}

/// The registry of the own node, which needs neither its listener nor another login.
struct InProcess {
    node: Arc<dyn OwnNode>,
    /// Has the groups of the present token.
    access: watch::Receiver<Access>,
}

impl Transport for InProcess {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<(u16, Vec<u8>), String>> {
        Box::pin(async move {
            let response = match request.parse() {
                Ok(parsed) => {
                    let Caller { principal, address, .. } = self.access.borrow().caller.clone();
                    let call = self.node.call_registry(principal, address, parsed);
                    call.await.map_err(|error| error.text().to_owned())?
                }
                Err(error) => error.into(),
            };
            Ok((response.status, response.body.into_bytes()))
        })
    }
}

//! The schema registry in the eyes of one user: its client, the decoder of records and the names of the subjects.

use std::{
    net::{IpAddr, Ipv4Addr},
    sync::Arc,
    time::Duration,
};

use chronik_admin::schemas::{Decoder, Registry, Request, Transport};
use chronik_env::{Clock, Env};
use chronik_security::Principal;
use chronik_types::Monotonic;
use futures_util::future::BoxFuture;
use tokio::sync::Mutex;

use crate::{Options, failure::Result, own_node::OwnNode};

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
    /// `user` is the name that the cluster has authenticated. `None` if the console has no registry.
    pub fn new(env: &Env, options: &Options, user: Option<&str>) -> Option<Self> {
        let registry = match options.own_node.clone() {
            Some(node) => {
                let principal = user.map_or(Ok(Principal::anonymous()), Principal::authenticated);
                // The node sees the Kafka client of the console at the address that it connects to.
                let address =
                    options.client.bootstrap.first().and_then(|own| own.host.parse().ok());
                let address = address.unwrap_or(IpAddr::V4(Ipv4Addr::LOCALHOST));
                let transport = InProcess { node, principal: principal.ok()?, address };
                Registry::new("the registry", Arc::new(transport))
            }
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
    principal: Principal,
    address: IpAddr,
}

impl Transport for InProcess {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<(u16, Vec<u8>), String>> {
        Box::pin(async move {
            let response = match request.parse() {
                Ok(parsed) => {
                    let call =
                        self.node.call_registry(self.principal.clone(), self.address, parsed);
                    call.await.map_err(|error| error.text().to_owned())?
                }
                Err(error) => error.into(),
            };
            Ok((response.status, response.body.into_bytes()))
        })
    }
}

//! The schema registry in the eyes of one user: its client, the decoder of records and the names of the subjects.

use std::{
    net::{IpAddr, Ipv4Addr},
    sync::Arc,
    time::Duration,
};

use chronik_admin::{
    roles,
    schemas::{Decoder, Registry, Request, Transport},
};
use chronik_client::Client;
use chronik_env::{Clock, Env};
use chronik_security::{Groups, Principal, sasl::Mechanism};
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
    /// `user` is the name that the cluster has authenticated for `client`. `None` if the console has no registry.
    pub fn new(
        env: &Env,
        options: &Options,
        user: Option<&str>,
        client: Option<&Client>,
    ) -> Option<Self> {
        let registry = match options.own_node.clone() {
            Some(node) => {
                let principal = user.map_or(Ok(Principal::anonymous()), Principal::authenticated);
                // The node sees the Kafka client of the console at the address that it connects to.
                let address =
                    options.client.bootstrap.first().and_then(|own| own.host.parse().ok());
                let address = address.unwrap_or(IpAddr::V4(Ipv4Addr::LOCALHOST));

                let login = options.client.connection.security.login.as_ref();
                let has_token =
                    login.is_some_and(|login| login.mechanism == Mechanism::OAuthBearer);
                let token_client = client.filter(|_| has_token).cloned();
                let transport = InProcess { node, user: principal.ok()?, token_client, address };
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
    user: Principal,
    /// The client of a user who has a token, and so can have groups.
    token_client: Option<Client>,
    address: IpAddr,
}

impl InProcess {
    /// The user with the groups that the cluster has read from the present token. Without them, the registry could
    /// miss a denial, so a failure here fails the request.
    async fn principal(&self) -> Result<Principal, String> {
        let Some(client) = &self.token_client else { return Ok(self.user.clone()) };
        let identity = roles::own(client).await.map_err(|error| error.to_string())?;

        // Until an upgrade is finished, groups apply on no node.
        let names = identity.map(|identity| identity.groups).unwrap_or_default();
        let groups = Groups::new(&names).map_err(|error| error.to_string())?;
        Ok(self.user.clone().with_groups(groups))
    }
}

impl Transport for InProcess {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<(u16, Vec<u8>), String>> {
        Box::pin(async move {
            let response = match request.parse() {
                Ok(parsed) => {
                    let principal = self.principal().await?;
                    let call = self.node.call_registry(principal, self.address, parsed);
                    call.await.map_err(|error| error.text().to_owned())?
                }
                Err(error) => error.into(),
            };
            Ok((response.status, response.body.into_bytes()))
        })
    }
}

//! The client of a group member, which outlives the request and the token with which it began.

use chronik_client::Client;
use chronik_security::{Caller, Credential};

use crate::{Proxy, error::Result};

pub(crate) struct LastingClient {
    pub client: Client,
    credential: Credential,
}

impl LastingClient {
    pub async fn connect(proxy: &Proxy, caller: &Caller) -> Result<Self> {
        let client = Client::connect(&proxy.env, proxy.cluster.client_options(caller)).await?;
        Ok(Self { client, credential: caller.credential })
    }

    /// Takes the credential of a later request of the same user for its next connections, if that one lasts longer.
    pub async fn renew(&mut self, proxy: &Proxy, caller: &Caller) -> Result<()> {
        let lasts_longer = match (self.credential, caller.credential) {
            (Credential::Token { expiry: own }, Credential::Token { expiry: new }) => new > own,
            (Credential::Token { .. }, _) => true,
            _ => false,
        };
        if lasts_longer {
            self.client.replace_options(proxy.cluster.client_options(caller).connection);
            self.credential = caller.credential;
        }
        Ok(())
    }
}

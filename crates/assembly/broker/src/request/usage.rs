//! Counts the requests of each connection for the usage of its client.

use chronik_monitoring::metrics::clients::{ClientName, ConnectionUsage, TEXT_MAX, Usage};
use chronik_protocol::api::ApiKey;
use chronik_types::Monotonic;

use crate::request::context::RequestContext;

impl RequestContext {
    /// Adds to the totals of the client.
    pub fn count_usage(&self, count: impl Fn(&mut Usage)) {
        if let Some(connection) = self.connection_usage() {
            connection.count(self.received, count);
        }
    }

    /// Measures how soon the client fetches again. With `is_partial`, more records are available.
    pub fn count_fetch(&self, now: Monotonic, is_partial: bool) {
        if let Some(connection) = self.connection_usage() {
            connection.fetched(self.received, now, is_partial);
        }
    }

    /// `None` for the requests by which software and user become known.
    fn connection_usage(&self) -> Option<&ConnectionUsage> {
        use ApiKey::{ApiVersions, SaslAuthenticate, SaslHandshake};
        if matches!(self.api_key, ApiVersions | SaslHandshake | SaslAuthenticate) {
            return None;
        }

        let attachment = self.connection.attachment.get_or_init(|| {
            let short = |text: &str| text.chars().take(TEXT_MAX).collect::<String>();
            let software = self.connection.software();
            let name = ClientName {
                principal: short(self.principal().as_str()),
                client_id: short(self.client_id.as_deref().unwrap_or_default()),
                host: self.connection.peer.ip().to_canonical().to_string(),
                software: software
                    .map(|client| short(&format!("{} {}", client.name, client.version))),
            };
            Box::new(self.broker.monitoring.metrics.clients.connect(name, self.received))
        });
        attachment.downcast_ref()
    }
}

//! Client of a REST API, such as a schema registry: all methods, large bodies, connections that are reused.

use std::{
    io::{Read as _, Write as _},
    sync::Arc,
    time::Duration,
};

use rustls::{ClientConfig, ClientConnection, StreamOwned, pki_types::ServerName};
use ureq::{
    Agent, Body, Error,
    http::{Request, Response, Uri},
    unversioned::{
        resolver::DefaultResolver,
        transport::{
            Buffers, ConnectProxyConnector, ConnectionDetails, Connector, Either, LazyBuffers,
            NextTimeout, SocksConnector, TcpConnector, Transport, TransportAdapter,
        },
    },
};

use super::{Client, describe, proxy, redirect};
use crate::env_var;

const BODY_BYTES_MAX: u64 = 64 << 20;

/// A server with a REST API. Redirects are not followed, because requests contain credentials.
pub struct Service {
    url: String,
    agent: Agent,
    /// The variable that has selected a proxy.
    proxy_variable: Option<String>,
}

impl Service {
    /// The server below an http or https URL. Without `tls`, the certificates of the operating system are trusted.
    /// `timeout` applies to each request.
    ///
    /// # Errors
    /// The URL or the proxy of the environment is invalid.
    pub fn new(
        url: &str,
        tls: Option<Arc<ClientConfig>>,
        timeout: Duration,
    ) -> Result<Self, String> {
        Self::with_variables(url, tls, timeout, &env_var)
    }

    pub(super) fn with_variables(
        url: &str,
        tls: Option<Arc<ClientConfig>>,
        timeout: Duration,
        variables: &proxy::Variables,
    ) -> Result<Self, String> {
        let uri: Uri = url.parse().map_err(|error| format!("invalid URL: {error}"))?;
        let (proxy_variable, proxy) = proxy::select(&uri, variables)?.unzip();
        let can_need_tls = proxy.is_some() || uri.scheme_str() == Some("https");
        let config = Agent::config_builder()
            .proxy(proxy)
            .max_redirects(0)
            .timeout_global(Some(timeout))
            .http_status_as_error(false);

        let agent = match tls {
            Some(tls) => {
                let connector = Connector::<()>::chain(
                    SocksConnector::default(),
                    ConnectProxyConnector::default(),
                )
                .chain(TcpConnector::default())
                .chain(TlsConnector(tls));
                Agent::with_parts(config.build(), connector, DefaultResolver::default())
            }
            None if can_need_tls => config.tls_config(Client::new().tls).build().new_agent(),
            // Reading the certificates of the operating system takes longer than a request.
            None => config.build().new_agent(),
        };
        Ok(Self { url: url.trim_end_matches('/').to_owned(), agent, proxy_variable })
    }

    /// Sends a request for `target`, an encoded path with its query. Returns the status and the body.
    ///
    /// # Errors
    /// The server does not respond in time, redirects, or sends more than 64 MiB.
    pub fn request(
        &self,
        method: &str,
        target: &str,
        headers: &[(&str, &str)],
        body: Option<&str>,
    ) -> Result<(u16, Vec<u8>), String> {
        let response = self.send(method, target, headers, body)?;

        let status = response.status().as_u16();
        if let Some(location) = redirect(&response) {
            return Err(format!("HTTP status {status}: the address is now {location}"));
        }
        let body = response.into_body().into_with_config().limit(BODY_BYTES_MAX);
        Ok((status, body.read_to_vec().map_err(|error| self.describe(&error))?))
    }

    pub(super) fn send(
        &self,
        method: &str,
        target: &str,
        headers: &[(&str, &str)],
        body: Option<&str>,
    ) -> Result<Response<Body>, String> {
        let mut request = Request::builder().method(method).uri(format!("{}{target}", self.url));
        for (name, value) in headers {
            request = request.header(*name, *value);
        }

        let response = match body {
            Some(body) => request.body(body).map(|request| self.agent.run(request)),
            None => request.body(()).map(|request| self.agent.run(request)),
        };
        response.map_err(|error| error.to_string())?.map_err(|error| self.describe(&error))
    }

    fn describe(&self, error: &Error) -> String {
        describe(error, self.proxy_variable.as_deref())
    }
}

/// TLS with the settings of Kafka connections. Those of ureq can neither trust the certificate of a server itself nor
/// skip the check of its name.
#[derive(Debug)]
struct TlsConnector(Arc<ClientConfig>);

impl<In: Transport> Connector<In> for TlsConnector {
    type Out = Either<In, TlsTransport>;

    fn connect(
        &self,
        details: &ConnectionDetails<'_>,
        chained: Option<In>,
    ) -> Result<Option<Self::Out>, Error> {
        let Some(transport) = chained else { return Ok(None) };
        if !details.needs_tls() || transport.is_tls() {
            return Ok(Some(Either::A(transport)));
        }

        let host = details.uri.host().unwrap_or_default().replace(['[', ']'], "");
        let name = ServerName::try_from(host).map_err(|_| Error::Tls("invalid host name"))?;
        let connection = ClientConnection::new(Arc::clone(&self.0), name)?;
        let socket = TransportAdapter::new(transport.boxed(), Arc::clone(&details.current_time));
        let input = details.config.input_buffer_size();
        let output = details.config.output_buffer_size();
        // The first write completes the handshake.
        let stream = StreamOwned::new(connection, socket);
        Ok(Some(Either::B(TlsTransport { buffers: LazyBuffers::new(input, output), stream })))
    }
}

struct TlsTransport {
    buffers: LazyBuffers,
    stream: StreamOwned<ClientConnection, TransportAdapter>,
}

impl std::fmt::Debug for TlsTransport {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("TlsTransport")
    }
}

impl Transport for TlsTransport {
    fn buffers(&mut self) -> &mut dyn Buffers {
        &mut self.buffers
    }

    fn transmit_output(&mut self, amount: usize, timeout: NextTimeout) -> Result<(), Error> {
        self.stream.sock.set_timeout(timeout);
        self.stream.write_all(self.buffers.output().get(..amount).unwrap_or_default())?;
        Ok(self.stream.flush()?)
    }

    fn await_input(&mut self, timeout: NextTimeout) -> Result<bool, Error> {
        self.stream.sock.set_timeout(timeout);
        let amount = self.stream.read(self.buffers.input_append_buf())?;
        self.buffers.input_appended(amount);
        Ok(amount > 0)
    }

    fn is_open(&mut self) -> bool {
        self.stream.sock.get_mut().is_open()
    }

    fn is_tls(&self) -> bool {
        true
    }
}

//! Options of a client as the source of a mirror: keys and certificates instead of the paths of their files.

use std::borrow::Cow;
use std::sync::Arc;

use chronik_env::store::AwsKey;
use chronik_protocol::messages::{MirrorKey, MirrorSource};
use chronik_security::{
    key_store::{KeyEntry, StoreContents},
    sasl::{ClientCredentials, Mechanism},
};
use chronik_types::{HostPort, Secret};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use crate::{
    AwsLogin, ClientTls, ConnectionOptions, InvalidTls, Options, Security, TlsSettings,
    TokenSource, Tokens,
};

/// The source of a mirror cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum InvalidSource {
    /// There is no address, or one is malformed.
    #[error("the addresses must have the form HOST:PORT")]
    Address,
    /// The client does not have this mechanism.
    #[error("the login mechanism {0:?} is not supported")]
    Mechanism(String),
    /// A private key is malformed.
    #[error("a private key is malformed: {0}")]
    Key(&'static str),
    /// The stores are not usable.
    #[error(transparent)]
    Tls(#[from] InvalidTls),
}

impl Options {
    /// The addresses, stores and login, with all their secrets.
    #[must_use]
    pub fn to_source(&self) -> MirrorSource<'_> {
        fn borrowed(certificates: &[Vec<u8>]) -> Vec<Cow<'_, [u8]>> {
            certificates.iter().map(Cow::from).collect()
        }

        let bootstrap = self.bootstrap.iter().map(|address| address.to_string().into());
        let mut source = MirrorSource { bootstrap: bootstrap.collect(), ..Default::default() };

        if let Some(ClientTls { stores, .. }) = &self.connection.security.tls {
            let keys = stores.keys.iter();
            let keys =
                keys.map(|(key, chain)| MirrorKey { key: key.into(), chain: borrowed(chain) });
            source.uses_tls = true;
            source.any_host_name = stores.any_host_name;
            source.trusted = stores.trusted.as_deref().map(borrowed);
            source.keys = keys.collect();
        }

        if let Some(login) = &self.connection.security.login {
            source.mechanism = login.mechanism.name().into();
            source.user = (&login.user).into();
            source.password = login.password.expose().into();
        }

        match self.connection.security.tokens.as_ref().map(|tokens| &tokens.source) {
            Some(TokenSource::Provider { url, client_id, secret, scope, extensions, .. }) => {
                source.user = client_id.into();
                source.password = secret.expose().into();
                source.token_url = url.into();
                source.token_scope = scope.into();
                source.token_extensions = extensions.into();
            }
            Some(TokenSource::Msk { region, login: AwsLogin::Key(key) }) => {
                source.aws_region = region.into();
                source.user = (&key.id).into();
                source.password = key.secret.expose().into();
                source.aws_session_token =
                    key.session_token.as_ref().map_or("", Secret::expose).into();
            }
            Some(TokenSource::Msk { region, login: AwsLogin::Role(role) }) => {
                source.aws_region = region.into();
                source.aws_credentials = role.into();
            }
            // The login of a person does not leave its machine.
            Some(TokenSource::Personal { .. }) | None => {}
        }
        source
    }

    /// The reverse of [`Self::to_source`]. The other settings are those of `connection`.
    ///
    /// # Errors
    /// See [`InvalidSource`].
    pub fn from_source(
        source: &MirrorSource<'_>,
        connection: ConnectionOptions,
    ) -> Result<Self, InvalidSource> {
        let addresses = source.bootstrap.iter().map(|address| HostPort::parse(address));
        let bootstrap = addresses.collect::<Option<Vec<_>>>().filter(|all| !all.is_empty());
        let security = Security {
            tls: source.uses_tls.then(|| tls(source)).transpose()?,
            login: (!source.mechanism.is_empty()).then(|| login(source)).transpose()?,
            tokens: token_source(source).map(Tokens::new).map(Arc::new),
        };
        let connection = ConnectionOptions { security, ..connection };
        Ok(Self { bootstrap: bootstrap.ok_or(InvalidSource::Address)?, connection })
    }
}

fn token_source(source: &MirrorSource<'_>) -> Option<TokenSource> {
    let id = source.user.to_string();
    let secret = Secret::new(&*source.password);
    if !source.token_url.is_empty() {
        return Some(TokenSource::Provider {
            url: source.token_url.to_string(),
            client_id: id,
            secret,
            scope: source.token_scope.to_string(),
            extensions: source.token_extensions.to_string(),
            authorities: Vec::new(),
        });
    }
    if source.aws_region.is_empty() {
        return None;
    }

    let session_token =
        (!source.aws_session_token.is_empty()).then(|| Secret::new(&*source.aws_session_token));
    let login = match &*source.aws_credentials {
        "" => AwsLogin::Key(AwsKey { id, secret, session_token }),
        role => AwsLogin::Role(role.to_owned()),
    };
    Some(TokenSource::Msk { region: source.aws_region.to_string(), login })
}

fn login(source: &MirrorSource<'_>) -> Result<ClientCredentials, InvalidSource> {
    let unknown = || InvalidSource::Mechanism(source.mechanism.to_string());
    Ok(ClientCredentials {
        mechanism: Mechanism::from_name(&source.mechanism).ok_or_else(unknown)?,
        user: source.user.to_string(),
        password: Secret::new(&*source.password),
    })
}

fn tls(source: &MirrorSource<'_>) -> Result<ClientTls, InvalidSource> {
    fn owned(certificates: &[Cow<'_, [u8]>]) -> Vec<CertificateDer<'static>> {
        certificates.iter().map(|der| der.to_vec().into()).collect()
    }

    let entry = |stored: &MirrorKey<'_>| {
        let key = PrivateKeyDer::try_from(stored.key.to_vec()).map_err(InvalidSource::Key)?;
        Ok(KeyEntry { key, chain: owned(&stored.chain) })
    };
    let keys = source.keys.iter().map(entry).collect::<Result<Vec<_>, InvalidSource>>()?;

    let trusted = source.trusted.as_deref().map(owned);
    Ok(ClientTls::new(TlsSettings {
        trusted: trusted.map(|trusted| StoreContents { keys: Vec::new(), trusted }),
        key: (!keys.is_empty()).then(|| StoreContents { keys, trusted: Vec::new() }),
        any_host_name: source.any_host_name,
    })?)
}

//! Options of a client as the source of a mirror: keys and certificates instead of the paths of their files.

use std::borrow::Cow;

use chronik_protocol::messages::{MirrorKey, MirrorSource};
use chronik_security::{
    key_store::{KeyEntry, StoreContents},
    sasl::{ClientCredentials, Mechanism},
};
use chronik_types::{HostPort, Secret};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use crate::{ClientTls, ConnectionOptions, InvalidTls, Options, Security, TlsSettings};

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
            (source.uses_tls, source.any_host_name) = (true, stores.any_host_name);
            (source.trusted, source.keys) =
                (stores.trusted.as_deref().map(borrowed), keys.collect());
        }
        if let Some(login) = &self.connection.security.login {
            source.mechanism = login.mechanism.name().into();
            (source.user, source.password) = ((&login.user).into(), login.password.expose().into());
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
        };
        let connection = ConnectionOptions { security, ..connection };
        Ok(Self { bootstrap: bootstrap.ok_or(InvalidSource::Address)?, connection })
    }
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
    let entry = |one: &MirrorKey<'_>| {
        let key = PrivateKeyDer::try_from(one.key.to_vec()).map_err(InvalidSource::Key)?;
        Ok(KeyEntry { key, chain: owned(&one.chain) })
    };
    let keys = source.keys.iter().map(entry).collect::<Result<Vec<_>, InvalidSource>>()?;
    let trusted = source.trusted.as_deref().map(owned);
    Ok(ClientTls::new(TlsSettings {
        trusted: trusted.map(|trusted| StoreContents { keys: Vec::new(), trusted }),
        key: (!keys.is_empty()).then(|| StoreContents { keys, trusted: Vec::new() }),
        any_host_name: source.any_host_name,
    })?)
}

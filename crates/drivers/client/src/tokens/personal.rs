//! The login of a person at an identity provider, in a file that all commands of a profile share.
//!
//! **Invariants**
//! - A process uses the refresh token and changes the file only under its lock. Providers can accept that token only
//!   once, and a renewal must not undo a logout.
//! - Tokens are used only with the issuer and the client for which they were issued.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use chronik_env::{DiskLock, Env, blocking};
use chronik_types::Secret;
use serde_json::{Value, json};

use super::{LIFETIME_DEFAULT, LIFETIME_MAX};
use crate::oidc::{IssuedTokens, OidcClient, OidcError};

const FILE_BYTES_MAX: u64 = 2 << 20;
/// The holder of the lock sends two requests to the provider, of at most 5 seconds each.
const LOCK_TIMEOUT: Duration = Duration::from_secs(30);
const LOCK_INTERVAL: Duration = Duration::from_millis(20);

/// A provider, and the file with the tokens that it has issued to a person.
#[derive(Clone)]
pub struct PersonalLogin {
    /// The command line at the provider.
    pub client: OidcClient,
    /// The place of the tokens.
    pub file: LoginFile,
}

/// A file with tokens. The disk creates it with mode 0600.
#[derive(Clone)]
pub struct LoginFile {
    /// The disk and the clock.
    pub env: Env,
    /// The path, which has an extension.
    pub path: PathBuf,
}

/// The content of the file.
pub struct SavedTokens {
    issuer: String,
    client_id: String,
    access: Secret,
    refresh: Option<Secret>,
    expiry_ms: i64,
    /// The time from which a command requests the next token.
    renewal_ms: i64,
}

/// The reason why a person has no token.
#[derive(Debug, thiserror::Error)]
pub enum LoginError {
    /// The file is missing, damaged, or for another provider.
    #[error("you are not logged in; run `chronik login` with this profile")]
    NotLoggedIn,
    /// The provider does not renew the token.
    #[error("your login has expired; run `chronik login` with this profile")]
    Expired,
    /// The renewal has failed, and can be tried again.
    #[error("your login cannot be renewed: {0}")]
    NotRenewed(OidcError),
    /// The file cannot be read, written or locked.
    #[error("{}: {error}", path.display())]
    File {
        /// The path of the file.
        path: PathBuf,
        /// The cause.
        error: io::Error,
    },
}

impl PersonalLogin {
    /// Stores the tokens of a new login.
    ///
    /// # Errors
    /// See [`LoginError::File`].
    pub async fn save(&self, tokens: IssuedTokens) -> Result<(), LoginError> {
        let saved = self.to_saved(tokens);
        let _lock = self.file.lock().await?;
        self.file.write(&saved)
    }

    /// Tells the provider that these tokens are not to be renewed any more (RFC 7009).
    ///
    /// # Errors
    /// See [`OidcError`].
    pub async fn revoke(&self, saved: SavedTokens) -> Result<(), OidcError> {
        if !self.owns(&saved) {
            return Err(OidcError::OtherIssuer(self.client.issuer.clone()));
        }
        let Some(token) = saved.refresh else { return Ok(()) };

        let client = self.client.clone();
        blocking(move || {
            let url = client.endpoints()?.url("revocation_endpoint")?;
            let fields = [("token", token.expose()), ("token_type_hint", "refresh_token")];
            client.post(&url, &fields).map(drop)
        })
        .await
    }

    /// An access token that has not expired.
    pub(super) async fn token(&self) -> Result<Secret, LoginError> {
        let saved = self.read()?;
        if self.now_ms() < saved.renewal_ms {
            return Ok(saved.access);
        }

        let lock = self.file.lock().await?;
        let login = self.clone();
        // The thread stores the new refresh token also if the connection no longer waits.
        blocking(move || {
            let _lock = lock;
            login.renew()
        })
        .await
    }

    /// Blocks. The caller has the lock.
    fn renew(&self) -> Result<Secret, LoginError> {
        // Another command can have renewed the token during the wait for the lock.
        let saved = self.read()?;
        if self.now_ms() < saved.renewal_ms {
            return Ok(saved.access);
        }
        let refresh = saved.refresh.as_ref().ok_or(LoginError::Expired)?;

        let endpoints = self.client.endpoints();
        match endpoints.and_then(|endpoints| self.client.refresh(&endpoints, refresh.expose())) {
            Ok(tokens) => {
                let renewed = self.to_saved(tokens);
                self.file.write(&renewed)?;
                Ok(renewed.access)
            }
            Err(error) if error.needs_new_login() => Err(LoginError::Expired),
            Err(_) if self.now_ms() < saved.expiry_ms => {
                // Otherwise each connection of each command would wait for the unavailable provider.
                let renewal_ms = self.now_ms().midpoint(saved.expiry_ms);
                let postponed = SavedTokens { renewal_ms, ..saved };
                self.file.write(&postponed)?;
                Ok(postponed.access)
            }
            Err(error) => Err(LoginError::NotRenewed(error)),
        }
    }

    fn read(&self) -> Result<SavedTokens, LoginError> {
        self.file.read()?.filter(|saved| self.owns(saved)).ok_or(LoginError::NotLoggedIn)
    }

    fn owns(&self, saved: &SavedTokens) -> bool {
        saved.issuer == self.client.issuer && saved.client_id == self.client.id
    }

    fn to_saved(&self, tokens: IssuedTokens) -> SavedTokens {
        let lifetime = tokens.lifetime.unwrap_or(LIFETIME_DEFAULT).min(LIFETIME_MAX);
        let now_ms = self.now_ms();
        let expiry_ms = now_ms.saturating_add(i64::try_from(lifetime.as_millis()).unwrap_or(0));
        let renewal_ms =
            if tokens.refresh.is_some() { now_ms.midpoint(expiry_ms) } else { expiry_ms };

        SavedTokens {
            issuer: self.client.issuer.clone(),
            client_id: self.client.id.clone(),
            access: tokens.access,
            refresh: tokens.refresh,
            expiry_ms,
            renewal_ms,
        }
    }

    fn now_ms(&self) -> i64 {
        self.file.env.clock.wall().0
    }
}

impl LoginFile {
    /// Deletes the file. Returns its tokens, if it had any.
    ///
    /// # Errors
    /// See [`LoginError::File`].
    pub async fn remove(&self) -> Result<Option<SavedTokens>, LoginError> {
        if !self.env.disk.exists(&self.path) {
            return Ok(None);
        }

        let _lock = self.lock().await?;
        let saved = self.read().ok().flatten();
        match self.env.disk.remove_file(&self.path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(self.failed(error)),
            _ => Ok(saved),
        }
    }

    /// Locks a file of its own, because each write replaces the one with the tokens.
    async fn lock(&self) -> Result<Box<dyn DiskLock>, LoginError> {
        let Env { disk, clock, .. } = &self.env;
        if let Some(folder) = self.path.parent() {
            disk.create_dir_all(folder).map_err(|error| self.failed(error))?;
        }

        let deadline = clock.monotonic().after(LOCK_TIMEOUT);
        while clock.monotonic() < deadline {
            match disk.lock_exclusive(&self.path.with_extension("lock")) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                result => return result.map_err(|error| self.failed(error)),
            }
            tokio::time::sleep(LOCK_INTERVAL).await;
        }
        Err(self.failed(io::Error::other("another command keeps it locked; end that command")))
    }

    fn read(&self) -> Result<Option<SavedTokens>, LoginError> {
        match self.env.disk.read(&self.path, FILE_BYTES_MAX) {
            Ok(bytes) => Ok(parse(&bytes)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(self.failed(error)),
        }
    }

    fn write(&self, saved: &SavedTokens) -> Result<(), LoginError> {
        let document = json!({
            "issuer": saved.issuer,
            "client_id": saved.client_id,
            "access_token": saved.access.expose(),
            "refresh_token": saved.refresh.as_ref().map(Secret::expose),
            "expiry_ms": saved.expiry_ms,
            "renewal_ms": saved.renewal_ms,
        });
        let written = self.env.disk.write_atomically(&self.path, document.to_string().as_bytes());
        written.map_err(|error| self.failed(error))
    }

    fn failed(&self, error: io::Error) -> LoginError {
        LoginError::File { path: self.path.clone(), error }
    }
}

fn parse(bytes: &[u8]) -> Option<SavedTokens> {
    let document: Value = serde_json::from_slice(bytes).ok()?;
    let text = |name: &str| document.get(name).and_then(Value::as_str).map(str::to_owned);
    Some(SavedTokens {
        issuer: text("issuer")?,
        client_id: text("client_id")?,
        access: Secret::new(text("access_token")?),
        refresh: text("refresh_token").map(Secret::new),
        expiry_ms: document.get("expiry_ms")?.as_i64()?,
        renewal_ms: document.get("renewal_ms")?.as_i64()?,
    })
}

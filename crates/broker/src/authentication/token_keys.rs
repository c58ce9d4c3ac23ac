//! The keys of identity providers, with which tokens are verified.
//!
//! **Invariants**
//! - The keys are replaced only by valid ones, so that an unavailable provider does not prevent logins.
//! - Clients cause at most one request to a provider in [`REFRESH_INTERVAL_MIN`], whatever tokens they send.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use chronik_config::IdentityProvider;
use chronik_core::Core;
use chronik_core::tasks::Backoff;
use chronik_env::{Env, blocking, http};
use chronik_security::sasl::{TokenKeys, TokenVerifier};
use chronik_types::Monotonic;
use parking_lot::RwLock;

use crate::mutations;

/// The minimum time between two requests that clients cause.
const REFRESH_INTERVAL_MIN: Duration = Duration::from_secs(10);
/// Size limit of a file with keys.
const KEYS_BYTES_MAX: u64 = 1 << 20;

/// The keys of the identity provider of one listener.
pub(crate) struct ProviderKeys {
    env: Env,
    provider: IdentityProvider,
    keys: RwLock<Arc<TokenKeys>>,
    /// The last request that a client has caused. Locked during the request.
    requested: tokio::sync::Mutex<Option<Monotonic>>,
}

impl ProviderKeys {
    pub fn new(env: Env, provider: IdentityProvider) -> Self {
        Self { env, provider, keys: RwLock::default(), requested: tokio::sync::Mutex::new(None) }
    }

    /// The current keys.
    pub fn current(&self) -> Arc<TokenKeys> {
        Arc::clone(&self.keys.read())
    }

    /// The claim with the groups of a user.
    pub fn groups_claim(&self) -> Option<&str> {
        self.provider.rules.groups_claim.as_deref()
    }

    /// A verifier with these keys, at the current time.
    pub fn verifier<'a>(&'a self, keys: &'a TokenKeys) -> TokenVerifier<'a> {
        TokenVerifier { keys, rules: &self.provider.rules, now: self.env.clock.wall() }
    }

    /// Requests the keys if this login needs one that is not known, unless another client has just caused a request.
    pub async fn prepare_for(&self, message: &[u8]) {
        if self.current().suffice_for(message) {
            return;
        }
        let mut requested = self.requested.lock().await;
        let now = self.env.clock.monotonic();
        let is_recent = requested.is_some_and(|at| now.since(at) < REFRESH_INTERVAL_MIN)
            && !mutations::refresh_for_each_token();
        if is_recent || self.current().suffice_for(message) {
            return;
        }
        *requested = Some(now);
        let _logged = self.refresh().await;
    }

    /// Requests the keys at the configured intervals.
    pub async fn keep_current(&self, core: &Core) {
        let backoff = Backoff::new(self.provider.retry_backoff, self.provider.retry_backoff_max);
        let mut retry = core.retry("read the keys of the identity provider", backoff);
        loop {
            retry.wait(self.refresh().await, self.provider.refresh_interval).await;
        }
    }

    /// Replaces the keys.
    async fn refresh(&self) -> Result<(), String> {
        let (env, provider, url) =
            (self.env.clone(), self.provider.clone(), &self.provider.keys_url);
        let keys = blocking(move || TokenKeys::parse(&read(&env, &provider)?)).await;
        let warn = |error: &String| {
            tracing::warn!(url, error, "cannot read the keys of the identity provider")
        };
        *self.keys.write() = Arc::new(keys.inspect_err(warn)?);
        Ok(())
    }
}

/// The text at an http, https or file URL.
fn read(env: &Env, provider: &IdentityProvider) -> Result<Vec<u8>, String> {
    let url = &provider.keys_url;
    if let Some(path) = url.strip_prefix("file://") {
        let text = env.disk.read(Path::new(path), KEYS_BYTES_MAX);
        return text.map_err(|error| error.to_string());
    }
    if provider.trust_store.is_none() || !url.starts_with("https:") {
        return http::get(url);
    }

    let trusted = provider.authorities(env).map_err(|error| format!("its trust store: {error}"))?;
    http::get_trusting(url, &trusted)
}

#[cfg(test)]
pub(crate) mod tests {
    use chronik_env::{Disk, ManualClock, SimDisk};
    use chronik_security::sasl::TokenRules;

    use super::*;

    /// The keys of a provider that has only the key with this ID.
    fn keys(id: i32) -> String {
        let x = "JKiPjxiKNC_36hpxqLnOGxY75lmSlX9zVn_B2G6c6X0";
        let y = "QasQXhksj998Gq6xWuqX1GLJhDWljKbynaQxlQtGWEk";
        format!(r#"{{"keys":[{{"kty":"EC","crv":"P-256","kid":"{id}","x":"{x}","y":"{y}"}}]}}"#)
    }

    /// Logins with tokens of the keys 1 and 2. Signature and claims are not verified here.
    const LOGINS: [&[u8]; 2] = [
        b"n,,\x01auth=Bearer eyJhbGciOiJFUzI1NiIsImtpZCI6IjEifQ.e30.AA\x01\x01",
        b"n,,\x01auth=Bearer eyJhbGciOiJFUzI1NiIsImtpZCI6IjIifQ.e30.AA\x01\x01",
    ];

    #[tokio::test]
    pub(crate) async fn tokens_with_unknown_keys_cause_one_request_in_ten_seconds() {
        let (clock, disk) = (Arc::new(ManualClock::default()), Arc::new(SimDisk::new(1)));
        let env = Env { clock: clock.clone(), disk: disk.clone(), ..Env::real() };
        let provider = IdentityProvider {
            trust_store: None,
            keys_url: "file:///keys".to_owned(),
            refresh_interval: Duration::MAX,
            retry_backoff: Duration::MAX,
            retry_backoff_max: Duration::MAX,
            rules: TokenRules {
                issuer: None,
                audiences: None,
                subject_claim: "sub".to_owned(),
                groups_claim: None,
                clock_skew: Duration::ZERO,
            },
        };
        let current = ProviderKeys::new(env, provider);
        let publish = |id| disk.write_atomically(Path::new("/keys"), keys(id).as_bytes()).unwrap();
        let is_known = async |login: &[u8]| {
            current.prepare_for(login).await;
            current.current().suffice_for(login)
        };
        publish(1);
        assert!(is_known(LOGINS[0]).await);
        publish(2);
        assert!(!is_known(LOGINS[1]).await);
        clock.advance(REFRESH_INTERVAL_MIN);
        assert!(is_known(LOGINS[1]).await);
    }
}

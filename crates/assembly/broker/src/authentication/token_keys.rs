//! The keys of identity providers, with which tokens are verified.
//!
//! **Invariants**
//! - The keys are replaced only by valid ones, so that an unavailable provider does not prevent logins.
//! - Clients cause at most one request to a provider in [`REFRESH_INTERVAL_MIN`], whatever tokens they send.
//! - Saved keys are used only after the provider has failed, so a start does not bring back a key that it has removed.

mod saved;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use chronik_config::IdentityProvider;
use chronik_core::Core;
use chronik_core::problem::Problem;
use chronik_env::{Env, blocking, http};
use chronik_monitoring::problems::kinds::PROVIDER_KEYS_MISSING;
use chronik_security::sasl::{TokenKeys, TokenVerifier};
use chronik_types::{Backoff, BrokerId, Monotonic};
use parking_lot::RwLock;

use self::saved::SavedKeys;
use crate::mutations;

/// The minimum time between two requests that clients cause.
const REFRESH_INTERVAL_MIN: Duration = Duration::from_secs(10);
/// Size limit of a file with keys.
const KEYS_BYTES_MAX: u64 = 1 << 20;

/// The keys of the identity provider of one listener.
pub(crate) struct ProviderKeys {
    env: Env,
    listener: String,
    provider: IdentityProvider,
    /// `None` if the keys are in a file of this machine already.
    saved: Option<SavedKeys>,
    known: RwLock<KnownKeys>,
    /// The last request that a client has caused. Locked during the request.
    requested: tokio::sync::Mutex<Option<Monotonic>>,
}

/// The keys of a provider at one point in time.
#[derive(Clone, Default)]
pub(crate) struct KnownKeys {
    keys: Arc<TokenKeys>,
    /// Whether the last request to the provider has succeeded.
    are_current: bool,
}

impl ProviderKeys {
    /// The keys are saved in `directory`.
    pub fn new(env: Env, listener: &str, provider: IdentityProvider, directory: &Path) -> Self {
        let is_remote = !provider.keys_url.starts_with("file:");
        Self {
            saved: is_remote.then(|| SavedKeys::new(&env, directory, listener, &provider.keys_url)),
            env,
            listener: listener.to_owned(),
            provider,
            known: RwLock::default(),
            requested: tokio::sync::Mutex::new(None),
        }
    }

    pub fn current(&self) -> KnownKeys {
        self.known.read().clone()
    }

    /// The claim with the groups of a user.
    pub fn groups_claim(&self) -> Option<&str> {
        self.provider.rules.groups_claim.as_deref()
    }

    /// A verifier with these keys, at the current time.
    pub fn verifier<'a>(&'a self, known: &'a KnownKeys) -> TokenVerifier<'a> {
        TokenVerifier {
            keys: &known.keys,
            are_keys_outdated: !known.are_current,
            rules: &self.provider.rules,
            now: self.env.clock.wall(),
        }
    }

    /// Requests the keys if this login needs one that is not known, unless another client has just caused a request.
    pub async fn prepare_for(&self, message: &[u8]) {
        if self.current().keys.suffice_for(message) {
            return;
        }
        let mut requested = self.requested.lock().await;
        let now = self.env.clock.monotonic();
        let is_recent = requested.is_some_and(|at| now.since(at) < REFRESH_INTERVAL_MIN)
            && !mutations::refresh_for_each_token();
        if is_recent || self.current().keys.suffice_for(message) {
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
            let result = self.refresh().await;
            let problem = match &result {
                Err(error) => self.missing_keys(core.options.node_id, error),
                Ok(()) => None,
            };
            core.reported_problems.set(&self.listener, problem);
            retry.wait(result, self.provider.refresh_interval).await;
        }
    }

    /// The problem of a listener that can verify no token.
    fn missing_keys(&self, node: BrokerId, error: &str) -> Option<Problem> {
        let listener = &self.listener;
        let reason = error.trim_end_matches('.').replace(char::is_control, " ");
        let text = format!(
            "Listener {listener} of node {node} accepts no tokens, because it has no keys of the identity provider: {reason}."
        );
        let problem = Problem::of_node(&PROVIDER_KEYS_MISSING, node, text).subject(listener);
        self.current().keys.is_empty().then_some(problem)
    }

    /// Replaces the keys. After a failure, a listener without keys takes the saved ones.
    async fn refresh(&self) -> Result<(), String> {
        let env = self.env.clone();
        let provider = self.provider.clone();
        let fetched = blocking(move || {
            let document = read(&env, &provider)?;
            Ok::<_, String>((TokenKeys::parse(&document)?, document))
        });

        match fetched.await {
            Ok((keys, document)) => {
                *self.known.write() = KnownKeys { keys: Arc::new(keys), are_current: true };
                if let Some(saved) = self.saved.clone() {
                    // A login must not wait for the disk.
                    tokio::spawn(blocking(move || saved.write(&document)));
                }
                Ok(())
            }
            Err(error) => {
                let url = self.provider.shown_url();
                tracing::warn!(url, error, "cannot read the keys of the identity provider");
                self.known.write().are_current = false;
                self.use_saved_keys().await;
                Err(error)
            }
        }
    }

    async fn use_saved_keys(&self) {
        let Some(saved) = self.saved.clone().filter(|_| self.current().keys.is_empty()) else {
            return;
        };
        let Some(keys) = blocking(move || saved.read()).await else { return };

        // A concurrent request can have reached the provider meanwhile.
        let mut known = self.known.write();
        if known.keys.is_empty() {
            tracing::warn!(
                listener = self.listener,
                "using the saved keys of the identity provider"
            );
            known.keys = Arc::new(keys);
        }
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
    pub fn keys(id: i32) -> String {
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
        let current = ProviderKeys::new(env, "L", provider, Path::new("/"));
        let publish = |id| disk.write_atomically(Path::new("/keys"), keys(id).as_bytes()).unwrap();
        let is_known = async |login: &[u8]| {
            current.prepare_for(login).await;
            current.current().keys.suffice_for(login)
        };
        publish(1);
        assert!(is_known(LOGINS[0]).await);
        publish(2);
        assert!(!is_known(LOGINS[1]).await);
        clock.advance(REFRESH_INTERVAL_MIN);
        assert!(is_known(LOGINS[1]).await);
    }
}

//! The file `provider-keys-LISTENER`: the last public keys of an identity provider, for a start while it is down.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use chronik_core::node::versioned_text;
use chronik_env::Env;
use chronik_security::sasl::TokenKeys;
use chronik_types::Timestamp;

/// A node that was stopped for longer could trust a key that the provider has withdrawn long ago.
const AGE_MAX_MS: i64 = 24 * 60 * 60 * 1_000;

/// The file of one listener. Its functions block.
#[derive(Clone)]
pub(super) struct SavedKeys {
    env: Env,
    path: PathBuf,
    /// The keys of another URL are those of a provider that is no longer trusted.
    url: String,
}

impl SavedKeys {
    pub fn new(env: &Env, directory: &Path, listener: &str, url: &str) -> Self {
        let path = directory.join(format!("provider-keys-{}", listener.to_lowercase()));
        Self { env: env.clone(), path, url: url.to_owned() }
    }

    /// Saves the key set that the provider has just sent.
    pub fn write(&self, document: &[u8]) {
        let content = versioned_text::format([
            ("url", self.url.clone()),
            ("time_ms", self.env.clock.wall().0.to_string()),
            ("keys", STANDARD.encode(document)),
        ]);
        if let Err(error) = self.env.disk.write_atomically(&self.path, &content) {
            tracing::warn!(file = %self.path.display(), %error, "cannot save the keys of the identity provider");
        }
    }

    /// `None` unless the file has recent keys from the same URL.
    pub fn read(&self) -> Option<TokenKeys> {
        let line = |key: &str, value: &str| Some((key.to_owned(), value.to_owned()));
        let lines = versioned_text::read(&*self.env.disk, &self.path, line).inspect_err(|error| {
            tracing::warn!(%error, "cannot read the saved keys of the identity provider");
        });
        let fields = BTreeMap::from_iter(lines.ok()?);

        // A time far ahead is from a wrong clock, and says nothing about the age.
        let time = Timestamp(fields.get("time_ms")?.parse().ok()?);
        let is_recent = self.env.clock.wall().millis_since(time).saturating_abs() < AGE_MAX_MS;
        if !is_recent || *fields.get("url")? != self.url {
            return None;
        }
        TokenKeys::parse(&STANDARD.decode(fields.get("keys")?).ok()?).ok()
    }
}

#[cfg(test)]
mod tests {
    use std::{sync::Arc, time::Duration};

    use chronik_env::{Disk as _, ManualClock, SimDisk};

    use super::{super::tests::keys, *};

    #[test]
    fn saved_keys_apply_for_a_day_and_for_their_url() {
        let clock = Arc::new(ManualClock::new(Timestamp(1_000)));
        let disk = Arc::new(SimDisk::new(1));
        let env = Env { clock: clock.clone(), disk: disk.clone(), ..Env::real() };
        let of = |url| SavedKeys::new(&env, Path::new("/"), "SASL_SSL", url);
        let saved = of("https://id.example/keys?a=b");
        assert!(saved.read().is_none());

        saved.write(keys(1).as_bytes());
        let file = disk.read(Path::new("/provider-keys-sasl_ssl"), 1 << 20).unwrap();
        chronik_golden::check("node/provider-keys-1", "file", &file);
        assert!(of("https://other.example/keys").read().is_none());

        clock.advance(Duration::from_secs(24 * 60 * 60 - 1));
        assert!(saved.read().is_some());
        clock.advance(Duration::from_secs(1));
        assert!(saved.read().is_none());
    }
}

//! SCRAM credentials in the metadata image.

use std::sync::Arc;

use chronik_security::sasl::{ScramCredential, ScramMechanism};

use super::MetadataImage;
use crate::record;

/// A user with a SCRAM credential. A user can have one for each mechanism.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ScramUser {
    /// The user name.
    pub name: Arc<str>,
    /// The mechanism.
    pub mechanism: ScramMechanism,
}

impl ScramUser {
    /// A user and a mechanism.
    #[must_use]
    pub fn new(name: &str, mechanism: ScramMechanism) -> Self {
        Self { name: name.into(), mechanism }
    }
}

impl MetadataImage {
    /// The SCRAM credential of a user.
    #[must_use]
    pub fn scram_credential(&self, user: &ScramUser) -> Option<&Arc<ScramCredential>> {
        self.scram.get(user)
    }

    /// All SCRAM credentials, ordered by user.
    pub fn scram_credentials(&self) -> impl Iterator<Item = (&ScramUser, &Arc<ScramCredential>)> {
        self.scram.iter()
    }

    /// The key from which the salts of unknown users are derived; empty before the first user exists.
    #[must_use]
    pub fn unknown_user_key(&self) -> &[u8] {
        &self.unknown_user_key
    }

    /// Whether a SCRAM user exists or has existed. The first one sets the key for unknown users.
    #[must_use]
    pub fn has_had_scram_users(&self) -> bool {
        !self.unknown_user_key.is_empty() || !self.scram.is_empty()
    }
}

pub(crate) fn to_record(user: &ScramUser, credential: &ScramCredential) -> record::ScramCredential {
    let ScramCredential { salt, iterations, stored_key, server_key } = credential.clone();
    record::ScramCredential {
        user: user.name.to_string(),
        mechanism: user.mechanism.code().into(),
        iterations,
        salt,
        stored_key,
        server_key,
    }
}

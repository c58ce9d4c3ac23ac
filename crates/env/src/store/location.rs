//! The place of a real store, and the source of its credentials.

use std::path::PathBuf;

use chronik_types::Secret;

/// The place of a store.
#[derive(Clone)]
pub enum StoreLocation {
    /// A directory. The first call creates it.
    Directory(PathBuf),
    /// A bucket of S3, or of a compatible server.
    Bucket(Bucket),
}

/// A bucket, or a folder in it.
#[derive(Clone)]
pub struct Bucket {
    /// The name of the bucket.
    pub name: String,
    /// The folder of all objects; empty for the whole bucket.
    pub folder: String,
    /// The URL of the server; `None` for AWS.
    pub endpoint: Option<String>,
    /// The region.
    pub region: String,
    /// The only source of credentials.
    pub credentials: Credentials,
}

/// A source of credentials. Each variant is complete, because the client library replaces an incomplete source with
/// the instance metadata service.
#[derive(Clone)]
pub enum Credentials {
    /// A key pair.
    Static {
        /// The ID of the key.
        access_key: String,
        /// Its secret.
        secret_key: Secret,
    },
    /// A token that STS exchanges for the credentials of a role.
    WebIdentity {
        /// The file of the token.
        token_file: String,
        /// The ARN of the role.
        role: String,
        /// The name of the session.
        session: String,
    },
    /// The agent of ECS.
    ContainerPath {
        /// The path at its fixed address.
        path: String,
    },
    /// The agent of EKS Pod Identity.
    ContainerUrl {
        /// Its URL.
        url: String,
        /// The file of the token that it requires.
        token_file: String,
    },
    /// The instance metadata service of EC2.
    Instance {
        /// Its URL; `None` for the standard address.
        endpoint: Option<String>,
    },
}

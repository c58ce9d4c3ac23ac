//! The place of a real store, and the source of its credentials.

use std::path::PathBuf;

use chronik_types::Secret;

/// The place of a store.
#[derive(Clone)]
pub enum StoreLocation {
    /// A directory. The first call creates it.
    Directory(PathBuf),
    /// A bucket or a container of a cloud, or of a compatible server.
    Bucket(Box<Bucket>),
}

/// A bucket, or a folder in it.
#[derive(Clone)]
pub struct Bucket {
    /// The name of the bucket.
    pub name: String,
    /// The folder of all objects; empty for the whole bucket.
    pub folder: String,
    /// The URL of the server; `None` for that of the cloud.
    pub endpoint: Option<String>,
    /// The API of the server, and its only source of credentials.
    pub service: Service,
}

/// The API of a bucket.
#[derive(Clone)]
pub enum Service {
    /// Amazon S3.
    S3(S3),
    /// Azure Blob Storage.
    Azure {
        /// The storage account.
        account: String,
        /// The source of credentials.
        credentials: AzureCredentials,
    },
    /// Google Cloud Storage.
    Google {
        /// The key of a service account; `None` for the metadata server of the machine.
        key_file: Option<String>,
    },
}

/// The settings of a bucket of S3.
#[derive(Clone)]
pub struct S3 {
    /// The region.
    pub region: String,
    /// The source of credentials.
    pub credentials: Credentials,
    /// Whether the name of the bucket is a part of the host name.
    pub is_virtual_hosted: bool,
    /// Whether writes have a checksum.
    pub has_checksums: bool,
    /// The key for SSE-KMS.
    pub kms_key: Option<String>,
}

/// A source of credentials for Azure.
#[derive(Clone)]
pub enum AzureCredentials {
    /// The key of the account.
    Key(Secret),
    /// A shared access signature.
    Signature(Secret),
    /// A token of Kubernetes that Microsoft Entra ID exchanges.
    Workload {
        /// The file of the token.
        token_file: String,
        /// The ID of the application.
        client: String,
        /// The ID of its tenant.
        tenant: String,
        /// The URL of Entra ID; `None` for that of the public cloud.
        authority: Option<String>,
    },
    /// The managed identity of the machine.
    Instance {
        /// The ID of one of several identities.
        client: Option<String>,
        /// The URL of its service; `None` for the standard address.
        endpoint: Option<String>,
    },
}

/// An access key of AWS.
#[derive(Clone)]
pub struct AwsKey {
    /// Its ID.
    pub id: String,
    /// Its secret.
    pub secret: Secret,
    /// The token of a temporary key.
    pub session_token: Option<Secret>,
}

/// A source of credentials for AWS. Each variant is complete, because the client library replaces an incomplete source with
/// the instance metadata service.
#[derive(Clone)]
pub enum Credentials {
    /// A key.
    Static(AwsKey),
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

impl Credentials {
    /// The role of `web-identity`, `container` or `instance`, which the variables of the environment describe.
    ///
    /// # Errors
    /// The reason why this source cannot be used. No other one replaces it.
    pub fn of_role(
        source: &str,
        variable: &dyn Fn(&str) -> Option<String>,
    ) -> Result<Self, String> {
        let required = |name: &str, setter: &str| {
            variable(name).ok_or_else(|| {
                format!("{source} requires the environment variable {name}, which {setter}")
            })
        };

        match source {
            "web-identity" => {
                let setter = "EKS sets for a service account with a role";
                Ok(Self::WebIdentity {
                    token_file: required("AWS_WEB_IDENTITY_TOKEN_FILE", setter)?,
                    role: required("AWS_ROLE_ARN", setter)?,
                    session: variable("AWS_ROLE_SESSION_NAME")
                        .unwrap_or_else(|| "chronik".to_owned()),
                })
            }
            "container" => {
                let setter =
                    "EKS Pod Identity sets, or AWS_CONTAINER_CREDENTIALS_RELATIVE_URI of ECS";
                Ok(match variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") {
                    Some(path) => Self::ContainerPath { path },
                    None => Self::ContainerUrl {
                        url: required("AWS_CONTAINER_CREDENTIALS_FULL_URI", setter)?,
                        token_file: required("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", setter)?,
                    },
                })
            }
            "instance" => {
                let disabled = variable("AWS_EC2_METADATA_DISABLED");
                if disabled.is_some_and(|value| value.eq_ignore_ascii_case("true")) {
                    let reason = "AWS_EC2_METADATA_DISABLED=true forbids the instance metadata \
                                  service; remove the variable, or choose another source";
                    return Err(reason.to_owned());
                }

                let endpoint = variable("AWS_EC2_METADATA_SERVICE_ENDPOINT");
                Ok(Self::Instance {
                    endpoint: endpoint.map(|url| url.trim_end_matches('/').to_owned()),
                })
            }
            _ => Err(format!("{source} is not web-identity, container or instance")),
        }
    }
}

//! Keys with which Java code replaces or extends the security of a Kafka broker.
//!
//! Such code cannot be loaded. Without it, clients could pass that it would reject, or have names that DENY entries
//! do not match. So only the values are accepted that select Kafka's and Java's own code.

use super::values::Values;

/// A key, the package of its accepted values, and these values.
type Extension = (&'static str, &'static str, &'static [&'static str]);

const TOKEN_PACKAGE: &str = "org.apache.kafka.common.security.oauthbearer.";

/// `ClientJwtValidator` is missing, because it verifies no signature.
const OF_TOKENS: [Extension; 2] = [
    (
        "sasl.oauthbearer.jwt.validator.class",
        TOKEN_PACKAGE,
        &["DefaultJwtValidator", "BrokerJwtValidator"],
    ),
    (
        "sasl.oauthbearer.jwt.retriever.class",
        TOKEN_PACKAGE,
        &[
            "DefaultJwtRetriever",
            "ClientCredentialsJwtRetriever",
            "FileJwtRetriever",
            "JwtBearerJwtRetriever",
        ],
    ),
];

/// These protect nothing unless a node has TLS, logins or access control.
const OF_SECURED_NODES: [Extension; 6] = [
    (
        "principal.builder.class",
        "org.apache.kafka.common.security.authenticator.",
        &["DefaultKafkaPrincipalBuilder"],
    ),
    (
        "ssl.engine.factory.class",
        "org.apache.kafka.common.security.ssl.",
        &["DefaultSslEngineFactory"],
    ),
    ("security.providers", "", &[]),
    ("ssl.provider", "", &["SunJSSE"]),
    ("ssl.keymanager.algorithm", "", &["SunX509", "NewSunX509", "PKIX"]),
    ("ssl.trustmanager.algorithm", "", &["PKIX", "SunPKIX", "SunX509", "X509", "X.509"]),
];

/// Rejects other values, also for single listeners and mechanisms.
pub(super) fn reject(values: &mut Values<'_>, is_secured: bool) {
    let secured = OF_SECURED_NODES.map(|extension| (extension, is_secured));
    let extensions = OF_TOKENS.map(|extension| (extension, true)).into_iter().chain(secured);
    for ((key, package, accepted), is_needed) in extensions {
        for (name, value) in values.all_of(key) {
            let own = value.strip_prefix(package).unwrap_or_default();
            if value.is_empty() || accepted.iter().any(|name| name.eq_ignore_ascii_case(own)) {
                continue;
            }
            let kind = if package.is_empty() { "provider" } else { "class" };
            let reason = format!("the Java {kind} {value} cannot be loaded; remove the key");
            match is_needed {
                true => values.reject_name(&name, reason),
                false => {
                    values.notices.push(format!("accepted, but without effect: {name}; {reason}"))
                }
            }
        }
    }
}

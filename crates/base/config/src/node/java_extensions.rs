//! Keys with which Java code replaces or extends the security of a Kafka broker.
//!
//! Such code cannot be loaded. Without it, clients could pass that it would reject, or have names that DENY entries
//! do not match. So only the values are accepted that select Kafka's and Java's own code.

use super::values::Values;

/// A key that selects Java code.
struct Extension {
    key: &'static str,
    /// The prefix of the accepted values; empty if the key names a provider and not a class.
    package: &'static str,
    accepted: &'static [&'static str],
}

const TOKEN_PACKAGE: &str = "org.apache.kafka.common.security.oauthbearer.";

/// `ClientJwtValidator` is missing, because it verifies no signature.
const OF_TOKENS: [Extension; 2] = [
    Extension {
        key: "sasl.oauthbearer.jwt.validator.class",
        package: TOKEN_PACKAGE,
        accepted: &["DefaultJwtValidator", "BrokerJwtValidator"],
    },
    Extension {
        key: "sasl.oauthbearer.jwt.retriever.class",
        package: TOKEN_PACKAGE,
        accepted: &[
            "DefaultJwtRetriever",
            "ClientCredentialsJwtRetriever",
            "FileJwtRetriever",
            "JwtBearerJwtRetriever",
        ],
    },
];

/// These protect nothing unless a node has TLS, logins or access control.
const OF_SECURED_NODES: [Extension; 6] = [
    Extension {
        key: "principal.builder.class",
        package: "org.apache.kafka.common.security.authenticator.",
        accepted: &["DefaultKafkaPrincipalBuilder"],
    },
    Extension {
        key: "ssl.engine.factory.class",
        package: "org.apache.kafka.common.security.ssl.",
        accepted: &["DefaultSslEngineFactory"],
    },
    Extension { key: "security.providers", package: "", accepted: &[] },
    Extension { key: "ssl.provider", package: "", accepted: &["SunJSSE"] },
    Extension {
        key: "ssl.keymanager.algorithm",
        package: "",
        accepted: &["SunX509", "NewSunX509", "PKIX"],
    },
    Extension {
        key: "ssl.trustmanager.algorithm",
        package: "",
        accepted: &["PKIX", "SunPKIX", "SunX509", "X509", "X.509"],
    },
];

/// Rejects other values, also for single listeners and mechanisms.
pub(super) fn reject(values: &mut Values<'_>, is_secured: bool) {
    check(values, &OF_TOKENS, true);
    check(values, &OF_SECURED_NODES, is_secured);
}

/// Reports each value that is not accepted: as an error if the code `is_needed`, else as a notice.
fn check(values: &mut Values<'_>, extensions: &[Extension], is_needed: bool) {
    for &Extension { key, package, accepted } in extensions {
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

//! Keys of authentication, authorization and TLS.

use super::broker_table;
use crate::types::ConfigKey;

broker_table! { SECURITY;
    "authorizer.class.name": String = Some(""), Any, ReadOnly,
        "The class of the authorizer; empty disables authorization.";
    "principal.builder.class": Class = None, Any, Static,
        "Only Kafka's own class is accepted on a node with TLS, authentication or authorization: Java classes cannot be loaded.";
    "security.providers": String = None, Any, ReadOnly,
        "Must be empty on a node with TLS, authentication or authorization: Java classes cannot be loaded.";
    "connections.max.reauth.ms": Long = Some("0"), Any, ReadOnly,
        "The time after which a client must authenticate again; 0 disables it.";
    "delegation.token.secret.key": Password = None, Any, ReadOnly,
        "The secret key of delegation tokens, which are not supported: a value causes a warning.";
    "delegation.token.max.lifetime.ms": Long = Some("604800000"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: delegation tokens are not supported.";
    "delegation.token.expiry.time.ms": Long = Some("86400000"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: delegation tokens are not supported.";
    "delegation.token.expiry.check.interval.ms": Long = Some("3600000"), AtLeast(1), ReadOnly,
        "Accepted for compatibility: delegation tokens are not supported.";
    "sasl.enabled.mechanisms": List = Some(""), Any, Static,
        "The enabled SASL mechanisms.";
    "sasl.jaas.config": Password = None, Any, Static,
        "The credentials of a listener and mechanism, in JAAS format.";
    "sasl.mechanism.inter.broker.protocol": String = Some("GSSAPI"), Any, PerBroker,
        "Accepted for compatibility: nodes authenticate each other with cluster.secret or certificates, not with SASL.";
    "sasl.mechanism.controller.protocol": String = Some("GSSAPI"), Any, ReadOnly,
        "Accepted for compatibility: nodes authenticate each other with cluster.secret or certificates, not with SASL.";
    "sasl.server.max.receive.size": Int = Some("524288"), Any, ReadOnly,
        "The maximum size of a SASL message.";
    "sasl.server.callback.handler.class": Class = None, Any, ReadOnly,
        "Only Kafka's own handlers for PLAIN, SCRAM and signed tokens are accepted: Java classes cannot be loaded.";
    "sasl.client.callback.handler.class": Class = None, Any, ReadOnly,
        "Accepted for compatibility: nodes authenticate each other with cluster.secret or certificates, not with SASL.";
    "sasl.login.callback.handler.class": Class = None, Any, ReadOnly,
        "Accepted for compatibility: nodes authenticate each other with cluster.secret or certificates, not with SASL.";
    "sasl.login.class": Class = None, Any, ReadOnly,
        "Accepted for compatibility: nodes authenticate each other with cluster.secret or certificates, not with SASL.";
    "sasl.login.connect.timeout.ms": Int = None, Any, ReadOnly,
        "Accepted for compatibility: nodes authenticate each other with cluster.secret or certificates, not with SASL.";
    "sasl.login.read.timeout.ms": Int = None, Any, ReadOnly,
        "Accepted for compatibility: nodes authenticate each other with cluster.secret or certificates, not with SASL.";
    "sasl.login.refresh.buffer.seconds": Short = Some("300"), Any, PerBroker,
        "Accepted for compatibility: nodes authenticate each other with cluster.secret or certificates, not with SASL.";
    "sasl.login.refresh.min.period.seconds": Short = Some("60"), Any, PerBroker,
        "Accepted for compatibility: nodes authenticate each other with cluster.secret or certificates, not with SASL.";
    "sasl.login.refresh.window.factor": Double = Some("0.8"), Any, PerBroker,
        "Accepted for compatibility: nodes authenticate each other with cluster.secret or certificates, not with SASL.";
    "sasl.login.refresh.window.jitter": Double = Some("0.05"), Any, PerBroker,
        "Accepted for compatibility: nodes authenticate each other with cluster.secret or certificates, not with SASL.";
    "sasl.login.retry.backoff.ms": Long = Some("100"), Any, ReadOnly,
        "Accepted for compatibility: nodes authenticate each other with cluster.secret or certificates, not with SASL.";
    "sasl.login.retry.backoff.max.ms": Long = Some("10000"), Any, ReadOnly,
        "Accepted for compatibility: nodes authenticate each other with cluster.secret or certificates, not with SASL.";
    "sasl.kerberos.kinit.cmd": String = Some("/usr/bin/kinit"), Any, PerBroker,
        "Accepted for compatibility: Kerberos is not supported.";
    "sasl.kerberos.min.time.before.relogin": Long = Some("60000"), Any, PerBroker,
        "Accepted for compatibility: Kerberos is not supported.";
    "sasl.kerberos.principal.to.local.rules": List = Some("DEFAULT"), Any, PerBroker,
        "Accepted for compatibility: Kerberos is not supported.";
    "sasl.kerberos.service.name": String = None, Any, PerBroker,
        "Accepted for compatibility: Kerberos is not supported.";
    "sasl.kerberos.ticket.renew.jitter": Double = Some("0.05"), Any, PerBroker,
        "Accepted for compatibility: Kerberos is not supported.";
    "sasl.kerberos.ticket.renew.window.factor": Double = Some("0.8"), Any, PerBroker,
        "Accepted for compatibility: Kerberos is not supported.";
    "sasl.oauthbearer.allow.unverified.audience": Bool = Some("false"), Any, ReadOnly,
        "Whether tokens for any audience are accepted if sasl.oauthbearer.expected.audience is not set.";
    "sasl.oauthbearer.allow.unverified.issuer": Bool = Some("false"), Any, ReadOnly,
        "Confirms that tokens of any issuer are accepted if sasl.oauthbearer.expected.issuer is not set.";
    "sasl.oauthbearer.assertion.algorithm": String = Some("RS256"), OneOfIgnoringCase(&["ES256", "RS256"]), ReadOnly,
        "Accepted for compatibility: nodes authenticate each other with cluster.secret or certificates, not with SASL.";
    "sasl.oauthbearer.assertion.claim.aud": String = None, Any, ReadOnly,
        "Accepted for compatibility: nodes authenticate each other with cluster.secret or certificates, not with SASL.";
    "sasl.oauthbearer.assertion.claim.exp.seconds": Int = Some("300"), Between(0.0, 86400.0), ReadOnly,
        "Accepted for compatibility: nodes authenticate each other with cluster.secret or certificates, not with SASL.";
    "sasl.oauthbearer.assertion.claim.iss": String = None, Any, ReadOnly,
        "Accepted for compatibility: nodes authenticate each other with cluster.secret or certificates, not with SASL.";
    "sasl.oauthbearer.assertion.claim.jti.include": Bool = Some("false"), Any, ReadOnly,
        "Accepted for compatibility: nodes authenticate each other with cluster.secret or certificates, not with SASL.";
    "sasl.oauthbearer.assertion.claim.nbf.seconds": Int = Some("60"), Between(0.0, 3600.0), ReadOnly,
        "Accepted for compatibility: nodes authenticate each other with cluster.secret or certificates, not with SASL.";
    "sasl.oauthbearer.assertion.claim.sub": String = None, Any, ReadOnly,
        "Accepted for compatibility: nodes authenticate each other with cluster.secret or certificates, not with SASL.";
    "sasl.oauthbearer.assertion.file": String = None, Any, ReadOnly,
        "Accepted for compatibility: nodes authenticate each other with cluster.secret or certificates, not with SASL.";
    "sasl.oauthbearer.assertion.private.key.file": String = None, Any, ReadOnly,
        "Accepted for compatibility: nodes authenticate each other with cluster.secret or certificates, not with SASL.";
    "sasl.oauthbearer.assertion.private.key.passphrase": Password = None, Any, ReadOnly,
        "Accepted for compatibility: nodes authenticate each other with cluster.secret or certificates, not with SASL.";
    "sasl.oauthbearer.assertion.template.file": String = None, Any, ReadOnly,
        "Accepted for compatibility: nodes authenticate each other with cluster.secret or certificates, not with SASL.";
    "sasl.oauthbearer.client.credentials.client.id": String = None, Any, ReadOnly,
        "Accepted for compatibility: nodes authenticate each other with cluster.secret or certificates, not with SASL.";
    "sasl.oauthbearer.client.credentials.client.secret": Password = None, Any, ReadOnly,
        "Accepted for compatibility: nodes authenticate each other with cluster.secret or certificates, not with SASL.";
    "sasl.oauthbearer.clock.skew.seconds": Int = Some("30"), Any, ReadOnly,
        "The maximum difference between the clocks of this node and of an identity provider.";
    "sasl.oauthbearer.expected.audience": List = None, Any, ReadOnly,
        "The accepted audiences of a token.";
    "sasl.oauthbearer.expected.issuer": String = None, Any, ReadOnly,
        "The required issuer of a token. A listener with OAUTHBEARER needs this key, or sasl.oauthbearer.allow.unverified.issuer.";
    "sasl.oauthbearer.jwks.endpoint.refresh.ms": Long = Some("3600000"), Any, ReadOnly,
        "The interval between two refreshes of the keys of an identity provider.";
    "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms": Long = Some("100"), Any, ReadOnly,
        "The initial delay before a failed refresh of the keys is retried.";
    "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms": Long = Some("10000"), Any, ReadOnly,
        "The maximum delay before a failed refresh of the keys is retried.";
    "sasl.oauthbearer.jwks.endpoint.url": String = None, Any, ReadOnly,
        "The URL of the keys of an identity provider.";
    "sasl.oauthbearer.jwt.retriever.class": Class = None, Any, ReadOnly,
        "Only Kafka's own classes are accepted; nodes request no tokens.";
    "sasl.oauthbearer.jwt.validator.class": Class = None, Any, ReadOnly,
        "Only Kafka's DefaultJwtValidator and BrokerJwtValidator are accepted: Java classes cannot be loaded.";
    "sasl.oauthbearer.scope": String = None, Any, ReadOnly,
        "Accepted for compatibility: nodes authenticate each other with cluster.secret or certificates, not with SASL.";
    "sasl.oauthbearer.scope.claim.name": String = Some("scope"), Any, ReadOnly,
        "Accepted for compatibility: the scopes of tokens are not used.";
    "sasl.oauthbearer.sub.claim.name": String = Some("sub"), Any, ReadOnly,
        "The name of the claim with the subject.";
    "sasl.oauthbearer.token.endpoint.url": String = None, Any, ReadOnly,
        "Accepted for compatibility: nodes authenticate each other with cluster.secret or certificates, not with SASL.";
    "ssl.allow.dn.changes": Bool = Some("false"), Any, ReadOnly,
        "Accepted for compatibility: clients cannot replace certificates, and changed files are reloaded whatever their names.";
    "ssl.allow.san.changes": Bool = Some("false"), Any, ReadOnly,
        "Accepted for compatibility: clients cannot replace certificates, and changed files are reloaded whatever their names.";
    "ssl.cipher.suites": List = Some(""), Any, Static,
        "The enabled cipher suites; empty uses the default of the TLS library.";
    "ssl.client.auth": String = Some("none"), OneOf(&["required", "requested", "none"]), Static,
        "Client authentication by certificate (mTLS): required, requested or none.";
    "ssl.enabled.protocols": List = Some("TLSv1.2,TLSv1.3"), Any, Static,
        "The enabled TLS versions.";
    "ssl.endpoint.identification.algorithm": String = Some("https"), Any, PerBroker,
        "Accepted for compatibility: a node accepts the certificate of another one only if its principal is in super.users, whatever its host.";
    "ssl.engine.factory.class": Class = None, Any, Static,
        "Only Kafka's own class is accepted on a node with TLS, authentication or authorization: Java classes cannot be loaded.";
    "ssl.key.password": Password = None, Any, Static,
        "The password of the private key.";
    "ssl.keymanager.algorithm": String = Some("SunX509"), Any, Static,
        "With TLS, authentication or authorization, only Java's own algorithms are accepted.";
    "ssl.keystore.certificate.chain": Password = None, Any, Static,
        "The certificate chain, in PEM format.";
    "ssl.keystore.key": Password = None, Any, Static,
        "The private key, in PEM format.";
    "ssl.keystore.location": String = None, Any, Static,
        "The key store file.";
    "ssl.keystore.password": Password = None, Any, Static,
        "The password of the key store file.";
    "ssl.keystore.type": String = Some("JKS"), Any, PerBroker,
        "Accepted for compatibility: the first bytes of a store determine its format.";
    "ssl.principal.mapping.rules": String = Some("DEFAULT"), Any, ReadOnly,
        "The rules that map the subject of a client certificate to a user name.";
    "ssl.protocol": String = Some("TLSv1.3"), Any, PerBroker,
        "Accepted for compatibility: ssl.enabled.protocols determines the versions.";
    "ssl.provider": String = None, Any, Static,
        "With TLS, authentication or authorization, only Java's default, SunJSSE, is accepted.";
    "ssl.secure.random.implementation": String = None, Any, PerBroker,
        "Accepted for compatibility: TLS uses the generator of its library, which the operating system seeds.";
    "ssl.trustmanager.algorithm": String = Some("PKIX"), Any, Static,
        "With TLS, authentication or authorization, only Java's own algorithms are accepted.";
    "ssl.truststore.certificates": Password = None, Any, Static,
        "The trusted certificates, in PEM format.";
    "ssl.truststore.location": String = None, Any, Static,
        "The trust store file.";
    "ssl.truststore.password": Password = None, Any, Static,
        "The password of the trust store file.";
    "ssl.truststore.type": String = Some("JKS"), Any, PerBroker,
        "Accepted for compatibility: the first bytes of a store determine its format.";
}

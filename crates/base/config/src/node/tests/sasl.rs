//! SASL settings of listeners.

use chronik_security::sasl::Mechanism;

use super::*;
use crate::{ClientAuth, Sasl};

const LISTENER: &str = "listeners=SASL_PLAINTEXT://localhost:9092\n";
const PLAIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required";

fn sasl_of(config: &NodeConfig) -> &Sasl {
    config.listeners[0].sasl.as_ref().unwrap()
}

#[test]
fn mechanisms_and_users_belong_to_a_listener() {
    let config = from_file(&format!(
        "{LISTENER}sasl.enabled.mechanisms=SCRAM-SHA-512,PLAIN\nconnections.max.reauth.ms=1000\n\
         listener.name.sasl_plaintext.plain.connections.max.reauth.ms=0\n\
         listener.name.sasl_plaintext.plain.sasl.jaas.config={PLAIN} user_alice=\"secret\";"
    ));
    let sasl = sasl_of(&config);
    let mechanisms: Vec<_> = sasl.mechanisms.iter().map(|(m, time)| (m.name(), *time)).collect();
    let second = Duration::from_secs(1);
    assert_eq!(mechanisms, [("SCRAM-SHA-512", Some(second)), ("PLAIN", None)]);
    assert!(!sasl.plain_users.is_empty());
    assert_eq!(config.listeners[0].security_protocol(), 2);
}

#[test]
fn users_can_be_in_a_jaas_file() {
    let text = format!("{LISTENER}sasl.enabled.mechanisms=PLAIN");
    let jaas = |section: &str| Sources {
        jaas_file: Some(Ok(ConfigFile {
            path: "jaas.conf".into(),
            text: format!("{section} {{ {PLAIN} user_a=b; }};"),
        })),
        ..sources(&text, &[], &[])
    };
    for section in ["KafkaServer", "sasl_plaintext.KafkaServer"] {
        assert!(!sasl_of(&parse(&jaas(section)).ok().unwrap()).plain_users.is_empty());
    }
    assert!(parse(&jaas("KafkaClient")).is_err());
    let with_property = format!("KafkaServer {{ {PLAIN} user_a=\"${{password}}\"; }}; Other");
    assert!(parse(&jaas(&with_property)).is_err());
}

#[test]
fn unsupported_and_incomplete_logins_are_rejected() {
    for (settings, message) in [
        ("", "has no mechanism; set SCRAM-SHA-512"),
        ("sasl.enabled.mechanisms=PLAIN", "but no users; set listener.name.sasl_plaintext.plain"),
        ("sasl.enabled.mechanisms=OAUTHBEARER", "set the URL of the keys"),
        (
            "sasl.enabled.mechanisms=SCRAM-SHA-256\n\
             listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config=com.example.Ldap required;",
            "the Java class com.example.Ldap cannot be loaded",
        ),
        (
            "sasl.enabled.mechanisms=SCRAM-SHA-256\n\
             listener.name.sasl_plaintext.scram-sha-256.sasl.server.callback.handler.class=x.Y",
            "the Java class x.Y cannot be loaded",
        ),
    ] {
        let errors = errors_of(&format!("{LISTENER}{settings}"));
        assert!(errors.contains(message), "{settings}: {errors}");
        assert_eq!(errors.lines().count(), 1, "{settings}: {errors}");
    }
}

#[test]
fn client_certificates_are_requested_with_sasl_only_for_the_listener_itself() {
    let client_auth = |prefix: &str| {
        let config = from_file(&format!(
            "listeners=SASL_SSL://localhost:9092\nsasl.enabled.mechanisms=SCRAM-SHA-256\n\
             ssl.keystore.location=/a\nssl.truststore.location=/a\n{prefix}ssl.client.auth=requested"
        ));
        config.listeners[0].tls.as_ref().unwrap().client_auth
    };
    assert_eq!(client_auth(""), ClientAuth::None);
    assert_eq!(client_auth("listener.name.sasl_ssl."), ClientAuth::Requested);
}

#[test]
fn first_users_are_part_of_the_configuration() {
    let config = from_file("bootstrap.scram.credentials=SCRAM-SHA-256=[name=a,password=b]");
    assert_eq!(config.bootstrap_users[0].name, "a");
    assert_eq!(Mechanism::Scram(config.bootstrap_users[0].mechanism).name(), "SCRAM-SHA-256");
    assert!(errors_of("bootstrap.scram.credentials=x").contains("write SCRAM-SHA-512=[name=NAME"));
}

#[test]
fn super_users_have_a_type() {
    let file = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n\
                super.users=User:admin; User:CN=a,O=b";
    let authorizer = from_file(file).authorizer.unwrap();
    assert!(
        ["User:admin", "User:CN=a,O=b"].iter().all(|user| authorizer.super_users.contains(*user))
    );
    assert!(!authorizer.allow_without_acl);
    assert!(errors_of(&format!("{file};bob")).contains("write User:bob"));
}

const TOKENS: &str = "listeners=SASL_PLAINTEXT://localhost:9092\nsasl.enabled.mechanisms=OAUTHBEARER\n\
                      sasl.oauthbearer.jwks.endpoint.url=https://id.example/keys\n\
                      sasl.oauthbearer.expected.issuer=https://id.example\n";
const OF_TOKENS: &str = "listener.name.sasl_plaintext.oauthbearer.";

#[test]
fn keys_of_tokens_have_the_effect_that_they_have_in_kafka() {
    let provider = |settings: &str| {
        let config = from_file(&format!("{TOKENS}{settings}"));
        (sasl_of(&config).identity_provider.clone().unwrap(), config.notices.join("\n"))
    };
    for prefix in ["listener.name.sasl_plaintext.", OF_TOKENS] {
        let (found, notices) = provider(&format!(
            "{prefix}sasl.oauthbearer.expected.issuer=i\n\
             {prefix}sasl.oauthbearer.jwks.endpoint.url=file:/keys\n\
             {prefix}sasl.oauthbearer.allow.unverified.audience=true\n\
             {prefix}sasl.oauthbearer.jwt.validator.class=\
             org.apache.kafka.common.security.oauthbearer.BrokerJwtValidator"
        ));
        assert_eq!((found.rules.issuer.as_deref(), found.rules.audiences), (Some("i"), None));
        assert_eq!(found.keys_url, "file:///keys");
        assert!(!notices.contains("token"), "{notices}");
    }
    let waiver = "sasl.oauthbearer.allow.unverified.audience=true";
    let (found, _) = provider(&format!("{waiver}\nsasl.oauthbearer.expected.audience=kafka"));
    assert_eq!(found.rules.audiences, Some(["kafka".to_owned()].into()));
    let (found, notices) = provider("");
    assert_eq!(found.rules.audiences, Some([].into()));
    assert!(notices.contains("name an audience"), "{notices}");
}

#[test]
fn tokens_of_any_issuer_need_the_consent_of_the_operator() {
    let file = format!("{TOKENS}sasl.oauthbearer.expected.issuer=\n");
    let waiver = "sasl.oauthbearer.allow.unverified.issuer";
    for setting in [String::new(), format!("{waiver}=false")] {
        assert!(errors_of(&format!("{file}{setting}")).contains("such as another tenant"));
    }

    let config = from_file(&format!("{file}{waiver}=true"));
    assert_eq!(sasl_of(&config).identity_provider.as_ref().unwrap().rules.issuer, None);
}

#[test]
fn unused_urls_are_shown_without_credentials() {
    for key in ["sasl.oauthbearer.token.endpoint.url", "remote.log.storage.endpoint"] {
        let shown =
            format!("{:?}", rows(&from_file(&format!("{key}=https://ann:hunter2@id.example"))));
        assert!(shown.contains("https://id.example") && !shown.contains("hunter2"), "{key}");
    }
}

#[test]
fn the_url_of_the_keys_is_shown_without_credentials() {
    for url in [
        "ann:hunter2@id.example/keys",
        "ann:a/?hunter2@id.example/keys",
        "id.example/keys?key=hunter2",
    ] {
        let config = from_file(&format!(
            "{TOKENS}listeners=SASL_PLAINTEXT://10.0.0.1:9092\nsasl.oauthbearer.jwks.endpoint.url=http://{url}"
        ));
        let provider = sasl_of(&config).identity_provider.as_ref().unwrap();
        assert_eq!(provider.shown_url(), "http://id.example/keys");

        let exposure = config.exposures.iter().find(|found| found.kind == "open_token_keys");
        assert!(!exposure.unwrap().text.contains("hunter2"));
        assert!(!format!("{:?}", rows(&config)).contains("hunter2"));
    }
}

#[test]
fn checks_that_would_vanish_prevent_the_start() {
    let module = "sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required";
    let client = "org.apache.kafka.common.security.oauthbearer.ClientJwtValidator";
    for (prefix, setting, message) in [
        (
            "",
            "sasl.oauthbearer.jwt.validator.class=com.example.V",
            "com.example.V cannot be loaded",
        ),
        (OF_TOKENS, "sasl.oauthbearer.jwt.validator.class=x.V", "x.V cannot be loaded"),
        ("", &format!("sasl.oauthbearer.jwt.validator.class={client}"), "cannot be loaded"),
        ("", "sasl.oauthbearer.jwt.retriever.class=x.R", "x.R cannot be loaded"),
        (
            "",
            "sasl.oauthbearer.allow.unverified.audience=false",
            "needs sasl.oauthbearer.expected.audience",
        ),
        ("", "sasl.oauthbearer.clock.skew.seconds=-1", "must not be negative"),
        (
            OF_TOKENS,
            &format!("{module} unsecuredValidatorRequiredScope=a;"),
            "would have no effect",
        ),
        (OF_TOKENS, &format!("{module} oauth.custom.claim.check=a;"), "would have no effect"),
        (OF_TOKENS, &format!("{module} ssl.keystore.location=a;"), "only ssl.truststore.*"),
        ("", "security.providers=x.P", "x.P cannot be loaded"),
        ("", "ssl.provider=BCJSSE", "BCJSSE cannot be loaded"),
        ("listener.name.sasl_plaintext.", "ssl.trustmanager.algorithm=Spiffe", "cannot be loaded"),
        ("listener.name.sasl_plaintext.", "authorizer.class.name=x.A", "applies to all listeners"),
    ] {
        let errors = errors_of(&format!("{TOKENS}{prefix}{setting}"));
        assert!(errors.contains(message), "{setting}: {errors}");
        assert_eq!(errors.lines().count(), 1, "{setting}: {errors}");
    }
    from_file(&format!("{TOKENS}{OF_TOKENS}{module} clientId=a unsecuredLoginStringClaim_sub=b;"));
    let errors = errors_of(&format!("{TOKENS}listener.name.sasl_plaintext.OAUTHBEARER.{module};"));
    assert!(errors.contains("(in lower case)"), "{errors}");
}

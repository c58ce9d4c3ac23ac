//! Keys and variables of other software, and the container image.

use super::*;

/// Variables, separated by blanks.
fn with_variables(file: &str, variables: &str) -> Sources {
    let pairs = variables.split_whitespace().map(|text| text.split_once('=').unwrap());
    sources(file, &pairs.collect::<Vec<_>>(), &[])
}

fn notices(file: &str, variables: &str) -> Vec<String> {
    let parsed = parse(&with_variables(file, variables));
    parsed.unwrap_or_else(|errors| panic!("{errors:?}")).notices
}

fn error(file: &str, variables: &str) -> String {
    let errors = parse(&with_variables(file, variables)).err();
    errors.unwrap_or_else(|| panic!("accepted: {file} {variables}"))[0].to_string()
}

#[test]
fn the_variables_of_all_services_cause_one_notice() {
    let links = ["KAFKA", "KAFKA_UI", "KAFKA_SSL", "KAFKA_AUTHORIZER", "KAFKA_CFG"].map(|name| {
        format!(
            "{name}_PORT=tcp://10.0.0.1:80 {name}_SERVICE_HOST=10.0.0.1 {name}_SERVICE_PORT=80 \
             {name}_SERVICE_PORT_HTTP=80 {name}_PORT_80_TCP=tcp://10.0.0.1:80 {name}_PORT_53_UDP_PORT=53"
        )
    });
    let [notice] = &notices("", &links.join(" "))[..] else { panic!("not one notice") };
    assert!(notice.contains("KAFKA_UI_PORT, ") && notice.contains("Kubernetes"), "{notice}");
}

#[test]
fn other_variables_cause_a_notice_without_their_value() {
    for (variable, text) in [
        ("KAFKA_BROKERS", "settings of clients"),
        ("KAFKA_SASL_PASSWORD", "settings of clients"),
        ("KAFKA_SASL_MECHANISM", "settings of clients"),
        ("KAFKA_SSL_ENABLED", "settings of clients"),
        ("KAFKA_SSL_CA_LOCATION", "settings of clients"),
        ("KAFKA_SSL_KEYSTORE_PATH", "unknown key"),
        ("KAFKA_SSL_CLIENT_CERT", "unknown key"),
        ("KAFKA_CONSOLE_URL", "unknown key"),
        ("KAFKA_API_SECRET", "unknown key"),
        ("KAFKA_NUM_PARTITION", "did you mean `num.partitions`?"),
        ("KAFKA_CFG_NUM_PARTITION", "did you mean `num.partitions`?"),
        ("KAFKA_LISTNERS", "did you mean `listeners`?"),
        ("KAFKA_ZOOKEEPER_SSL_CLIENT_ENABLE", "no ZooKeeper"),
        ("KAFKA_CFG_ZOOKEEPER_CONNECT", "no ZooKeeper"),
        ("KAFKA_CONFLUENT_SUPPORT_METRICS_ENABLE", "vendor"),
        ("KAFKA_CLIENT_PASSWORDS", "no listener has it"),
    ] {
        let [notice] = &notices("", &format!("{variable}=${{x:hunter2}}"))[..] else {
            panic!("{variable}: not one notice")
        };
        assert!(notice.contains(variable) && notice.contains(text), "{notice}");
        assert!(!notice.contains("hunter2"), "{notice}");
    }
    assert!(notices("", "KAFKA_HEAP_OPTS=-Xmx1g KAFKA_JMX_PORT=1 KAFKA_=1").is_empty());
}

#[test]
fn near_misses_of_security_keys_are_errors_in_variables_and_files() {
    for (name, meant) in [
        ("AUTHORIZER_CLASS", "authorizer.class.name"),
        ("AUTHORISER_CLASS_NAME", "authorizer.class.name"),
        ("AUTORIZER_CLASSNAME", "authorizer.class.name"),
        ("SUPERUSERS", "super.users"),
        ("SUPER_USER", "super.users"),
        ("SSL_CLIENT_AUTHENTICATION", "ssl.client.auth"),
        ("SSL_CLEINT_AUTH", "ssl.client.auth"),
        ("CLIENT_SSL_AUTH", "ssl.client.auth"),
        ("SSL_KEYSTORE_LOCATON", "ssl.keystore.location"),
        ("SASL_ENABLED_MECHANISM", "sasl.enabled.mechanisms"),
        ("SASL_OAUTHBEARER_EXPECTED_AUD", "sasl.oauthbearer.expected.audience"),
        ("ALLOW_EVERYONE_IF_NO_ACL", "allow.everyone.if.no.acl.found"),
        ("SECURITY_PROTOCOL_MAP", "listener.security.protocol.map"),
        ("CLUSTER_SECRET_FILE", "cluster.secret"),
        ("LISTENER_NAME_A_SSL_CLIENT_AUTHH", "listener.name.NAME.ssl.client.auth"),
        ("LISTENER_NAME_MY_HOST_SSL_CLIENT_AUTH", "listener.name.NAME.ssl.client.auth"),
        ("LISTENERS_NAME_A_SSL_CLIENT_AUTH", "listener.name.NAME.ssl.client.auth"),
    ] {
        for prefix in ["KAFKA_", "KAFKA_CFG_"] {
            let error = error("", &format!("{prefix}{name}=x"));
            assert!(error.ends_with(&format!("did you mean `{meant}`?")), "{error}");
        }
        let key = name.to_lowercase().replace('_', ".");
        assert!(error(&format!("{key}=x"), "").contains("unknown key"));
    }
    assert!(error("", "KAFKA_LISTNERS=SASL_SSL://:9092").ends_with("`listeners`?"));
}

#[test]
fn keys_of_other_versions_and_vendors_cause_one_notice_for_each_reason() {
    let file = "zookeeper.connect=a:2181\nzookeeper.connection.timeout.ms=6000\nport=9092\n\
        inter.broker.protocol.version=2.8\nconfluent.support.metrics.enable=true\n\
        listener.name.plaintext.confluent.x=1\nconfluent.security.event.logger.enable=false\n\
        producer.id.expiration.check.interval.ms=1";
    let notices = notices(file, "");
    assert_eq!(notices.len(), 5, "{notices:#?}");
    let expected =
        "ignored: zookeeper.connect, zookeeper.connection.timeout.ms: there is no ZooKeeper";
    assert!(notices.iter().any(|notice| notice.starts_with(expected)), "{notices:#?}");
    assert!(error("bootstrap.servers=a:9092", "").contains("unknown key"));
}

#[test]
fn a_node_without_a_quorum_knows_its_zookeeper_and_whether_it_is_the_first_broker() {
    let zookeeper = |variables: &str| parse(&with_variables("", variables)).unwrap().zookeeper;
    let found = zookeeper("KAFKA_CFG_ZOOKEEPER_CONNECT=a:22181,b/kafka/one/").unwrap();
    let servers = Vec::from_iter(found.servers.iter().map(ToString::to_string));
    assert_eq!((servers.join(","), &*found.chroot), ("a:22181,b:2181".to_owned(), "/kafka/one"));

    for (variables, is_first) in [
        ("", false),
        ("KAFKA_BROKER_ID=-1", false),
        ("KAFKA_BROKER_ID=0", false),
        ("KAFKA_BROKER_ID=1", true),
        ("KAFKA_NODE_ID=1", true),
        ("KAFKA_BROKER_ID=2", false),
    ] {
        let found = zookeeper(&format!("KAFKA_ZOOKEEPER_CONNECT=a:2181 {variables}")).unwrap();
        assert_eq!(found.is_first_broker, is_first, "{variables}");
    }

    assert!(zookeeper("KAFKA_ZOOKEEPER_CONNECT=").is_none());
    let quorum = "KAFKA_ZOOKEEPER_CONNECT=a:2181 KAFKA_PROCESS_ROLES=broker \
        KAFKA_CONTROLLER_LISTENER_NAMES=C KAFKA_CONTROLLER_QUORUM_VOTERS=2@c:1";
    assert!(zookeeper(quorum).is_none());
}

#[test]
fn keys_that_would_protect_records_are_not_ignored() {
    for (file, variables, text) in [
        ("zookeeper.metadata.migration.enable=true", "", "cannot be migrated"),
        ("confluent.authorizer.access.rule.providers=CONFLUENT", "", "not supported"),
        ("", "KAFKA_TLS_CLIENT_AUTH=required", "set ssl.client.auth"),
        ("create.topic.policy.class.name=x.Y", "", "checks would not apply"),
        ("", "KAFKA_ALTER_CONFIG_POLICY_CLASS_NAME=x.Y", "checks would not apply"),
    ] {
        assert!(error(file, variables).contains(text), "{file} {variables}");
    }
    assert_eq!(notices("metadata.log.dir=/m\nlog.dirs=/d", "").len(), 1);
    assert!(
        notices("metadata.log.dir=/m", "").concat().contains("without effect: metadata.log.dir")
    );
}

#[test]
fn a_tls_listener_of_bitnami_states_whether_clients_need_certificates() {
    let file = "listeners=SSL://:9092\nssl.keystore.location=/k.pem";
    for variables in ["", "KAFKA_CFG_LISTENER_NAME_OTHER_SSL_CLIENT_AUTH=none"] {
        let error = error(file, &format!("KAFKA_CFG_NODE_ID=1 {variables}"));
        assert!(error.contains("to required or none"), "{variables}: {error}");
    }

    for variables in [
        "KAFKA_NODE_ID=1",
        "KAFKA_CFG_SSL_CLIENT_AUTH=none",
        "KAFKA_CFG_LISTENER_NAME_SSL_SSL_CLIENT_AUTH=none",
    ] {
        assert_eq!(parse(&with_variables(file, variables)).err(), None, "{variables}");
    }
}

#[test]
fn a_prefix_that_a_key_does_not_support_causes_a_notice() {
    let file = "listener.name.plaintext.connections.max.idle.ms=1\nlistener.name.plaintext.max.connections=9";
    let [notice] = &notices(file, "")[..] else { panic!("not one notice") };
    assert!(
        notice.contains("effect: listener.name.plaintext.connections.max.idle.ms; "),
        "{notice}"
    );
}

#[test]
fn the_variables_of_bitnami_set_keys() {
    let variables = "KAFKA_CFG_NUM_PARTITIONS=3 KAFKA_NUM_PARTITIONS=2 KAFKA_CFG_NODE_ID= \
        KAFKA_CFG_LISTENER_NAME_SASL_SSL_SCRAM_SHA_512_SASL_JAAS_CONFIG=x";
    let config = parse(&with_variables("", variables)).unwrap();
    let jaas = "listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config";
    assert_eq!(config.static_configs.keys().collect::<Vec<_>>(), [jaas, "num.partitions"]);
    assert_eq!(config.static_configs["num.partitions"], "3");
}

#[test]
fn the_client_users_of_bitnami_have_all_mechanisms() {
    let file = "listeners=CLIENT://:9092\nlistener.security.protocol.map=CLIENT:SASL_PLAINTEXT";
    let variables = r#"KAFKA_CLIENT_USERS=ann,bob KAFKA_CLIENT_PASSWORDS=a"]\;b"#;
    let config = parse(&with_variables(file, variables)).unwrap();
    let sasl = config.listeners[0].sasl.as_ref().unwrap();
    assert!(sasl.mechanisms.len() == 3 && !sasl.plain_users.is_empty());
    let users = config.bootstrap_users.iter().map(|user| (&*user.name, user.password.expose()));
    let ann = ("ann", r#"a"]\"#);
    let bob = ("bob", "b");
    assert_eq!(users.collect::<Vec<_>>(), [ann, ann, bob, bob]);
    assert!(
        error(file, "KAFKA_CLIENT_USERS=ann,bob KAFKA_CLIENT_PASSWORDS=a")
            .contains("one password for each user")
    );
    let scram = format!("{file}\nsasl.enabled.mechanisms=SCRAM-SHA-512");
    assert!(parse(&with_variables(&scram, "KAFKA_CLIENT_USERS=ann")).is_ok());
    let unused = "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,A:SASL_SSL";
    assert!(parse(&with_variables(unused, variables)).unwrap().bootstrap_users.is_empty());
}

#[test]
fn a_single_node_takes_the_cluster_id_of_its_environment() {
    let id = |file, variables| {
        let config = parse(&with_variables(file, variables)).unwrap();
        (config.cluster.new_id.map(|id| id.to_string()), config.notices.len())
    };
    let given = (Some("4L6g3nShT-eMCtK--X86sw".to_owned()), 0);
    assert_eq!(id("", "CLUSTER_ID=4L6g3nShT-eMCtK--X86sw"), given);
    assert_eq!(id("", "KAFKA_KRAFT_CLUSTER_ID=4L6g3nShT-eMCtK--X86sw CLUSTER_ID=other"), given);
    let canonical = Some("MkU3OEVBNTcwNTJENDM2Qg".to_owned());
    assert_eq!(id("", "CLUSTER_ID=MkU3OEVBNTcwNTJENDM2Qk"), (canonical, 0));
    assert_eq!(id("", "CLUSTER_ID=production"), (None, 1));
    assert_eq!(id("", "CLUSTER_ID=AAAAAAAAAAAAAAAAAAAAAA"), (None, 1));
    let broker =
        "process.roles=broker\ncontroller.quorum.voters=2@a:1\ncontroller.listener.names=C";
    assert_eq!(id(broker, "CLUSTER_ID=4L6g3nShT-eMCtK--X86sw"), (None, 1));
}

#[test]
fn the_defaults_of_the_image_have_the_lowest_precedence() {
    const CONTROLLER: &str =
        "process.roles=controller\ncontroller.listener.names=C\nlisteners=C://:9093";
    const BROKER: &str =
        "process.roles=broker\ncontroller.listener.names=C\ncontroller.quorum.voters=2@c:1";
    for (file, variables, expected) in [
        ("", "", ":9092 as localhost:9092 in /var/lib/chronik/data"),
        ("log.dirs=/a", "", ":9092 as localhost:9092 in /a"),
        ("log.dir=/a", "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://b:1", ":9092 as b:1 in /a"),
        (
            "log.dir=/a\nlisteners=PLAINTEXT://0.0.0.0:9092",
            "",
            "0.0.0.0:9092 as localhost:9092 in /a",
        ),
        ("log.dir=/a\nlisteners=PLAINTEXT://:19092", "", ":19092 as box:19092 in /a"),
        (CONTROLLER, "KAFKA_LOG_DIRS=/a", ":9093 as box:9093 in /a"),
        (BROKER, "KAFKA_LOG_DIRS=/a KAFKA_LISTENERS=PLAINTEXT://:9092", ":9092 as box:9092 in /a"),
        (BROKER, "KAFKA_LOG_DIRS=/a KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://b:1", ":1 as b:1 in /a"),
    ] {
        let mut sources = with_variables(file, &format!("CHRONIK_IMAGE=true {variables}"));
        sources.machine.host_name = Some("box".into());
        let config = parse(&sources).unwrap();
        let first = &config.listeners[0];
        let dir = config.log_dirs[0].display();
        let found = format!("{}:{} as {} in {dir}", first.host, first.port, first.advertised());
        assert_eq!(found, expected, "{file} {variables}");
    }
}

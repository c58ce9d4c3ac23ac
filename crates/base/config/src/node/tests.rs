//! Complete configurations and their errors.

mod closed_cluster;
mod cluster;
mod compatibility;
mod console;
mod environment;
mod exposures;
mod http;
mod migration;
mod node_authentication;
mod registry_listener;
mod sasl;
mod tier;
mod tls;

use chronik_types::Secret;

use super::*;
use crate::{ConfigFile, Machine, rows};

fn sources(file: &str, environment: &[(&str, &str)], overrides: &[&str]) -> Sources {
    Sources {
        file: Some(ConfigFile { path: "server.properties".into(), text: file.into() }),
        environment: environment.iter().map(|(k, v)| ((*k).into(), (*v).into())).collect(),
        overrides: overrides.iter().map(|text| (*text).into()).collect(),
        ..Sources::default()
    }
}

fn from_file(file: &str) -> NodeConfig {
    parse(&sources(file, &[], &[])).unwrap()
}

/// The errors of a configuration file, one per line.
fn errors_of(file: &str) -> String {
    let errors = parse(&sources(file, &[], &[])).err().unwrap();
    errors.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n")
}

#[test]
fn the_default_is_one_node_on_the_loopback_address() {
    let config = parse(&Sources::default()).unwrap();
    assert_eq!(config.node_id, BrokerId(1));
    let [listener] = &config.listeners[..] else { panic!("not one listener") };
    assert_eq!((listener.name.as_str(), listener.host.as_str()), ("PLAINTEXT", "127.0.0.1"));
    assert_eq!((listener.port, listener.advertised().to_string()), (9092, "127.0.0.1:9092".into()));
    assert!(!listener.controller && !listener.internal && listener.tls.is_none());
    let admin = config.admin_listener.as_ref().unwrap();
    let HttpAddress { host, port, .. } = &admin.address;
    assert_eq!((host.as_str(), *port, admin.users), ("127.0.0.1", 9644, AdminUsers::Local));
    assert_eq!(config.log_dirs, [PathBuf::from("./data")]);
    assert!(config.auto_create_topics);
    assert_eq!(config.static_configs, ConfigMap::new());
    assert_eq!(config.notices, [] as [String; 0]);
}

#[test]
fn later_sources_have_precedence() {
    let file = "num.partitions=1\nlog.retention.hours=1\nbroker.rack=a";
    let environment = [("KAFKA_NUM_PARTITIONS", "2"), ("KAFKA_BROKER_RACK", "b"), ("HOME", "/")];
    let mut sources = sources(file, &environment, &["num.partitions=3", "log.dirs=/a"]);
    sources.data_dir = Some("/b".into());
    let config = parse(&sources).unwrap();
    assert_eq!(config.static_configs["num.partitions"], "3");
    assert_eq!(config.rack.as_deref(), Some("b"));
    assert_eq!(config.log_dirs, [PathBuf::from("/b")]);
    assert_eq!(config.static_configs["log.retention.hours"], "1");
}

#[test]
fn all_errors_are_reported_together_with_their_origin() {
    let file = "num.partitions=x\n\nlistner=PLAINTEXT://:9092\nlog.dirs=\\u12\nretention.ms=5\n";
    let errors = parse(&sources(file, &[("KAFKA_SUPER_USER", "1")], &["nonsense"])).err().unwrap();
    let errors: Vec<_> = errors.iter().map(ToString::to_string).collect();
    assert_eq!(errors.len(), 6, "{errors:#?}");
    assert!(
        errors[0]
            .starts_with("server.properties:1: Invalid value x for configuration num.partitions")
    );
    assert_eq!(errors[1], "server.properties:3: unknown key `listner`; did you mean `listeners`?");
    assert!(errors[2].starts_with("server.properties:4: \\u is followed by"));
    assert!(errors[3].ends_with("unknown key `retention.ms`; did you mean `log.retention.ms`?"));
    assert!(errors[4].starts_with("environment KAFKA_SUPER_USER: unknown key `super.user`"));
    assert_eq!(errors[5], "--override: `nonsense` is not of the form key=value");
}

#[test]
fn wildcard_addresses_are_not_advertised() {
    for host in ["0.0.0.0", "[::]"] {
        let errors = errors_of(&format!("listeners=PLAINTEXT://{host}:9092"));
        assert!(errors.contains("set advertised.listeners=PLAINTEXT://<"), "{errors}");
        let errors = errors_of(&format!("advertised.listeners=PLAINTEXT://{host}:9092"));
        assert!(errors.starts_with("server.properties:1: `advertised.listeners`"), "{errors}");
        let config = from_file(&format!(
            "listeners=PLAINTEXT://{host}:9092\nadvertised.listeners=PLAINTEXT://kafka.example:19092"
        ));
        let listener = &config.listeners[0];
        assert_eq!(listener.host, host.trim_matches(['[', ']']));
        assert_eq!(
            (listener.advertised_host.as_str(), listener.advertised_port),
            ("kafka.example", 19092)
        );
    }
}

#[test]
fn a_listener_without_host_advertises_the_host_name() {
    let mut sources = sources("listeners=PLAINTEXT://:9092", &[], &[]);
    sources.machine = Machine { host_name: Some("box".into()), ..Machine::default() };
    let config = parse(&sources).unwrap();
    assert_eq!(config.listeners[0].host, "");
    assert_eq!(config.listeners[0].advertised_host, "box");
}

#[test]
fn without_listeners_the_advertised_ports_are_bound_on_all_addresses() {
    let config = from_file("advertised.listeners=PLAINTEXT://kafka:9092");
    assert_eq!((config.listeners[0].host.as_str(), config.listeners[0].port), ("", 9092));
}

#[test]
fn the_sample_file_of_kafka_is_valid() {
    let config = from_file(
        "process.roles=broker,controller\nnode.id=1\n\
         controller.quorum.bootstrap.servers=localhost:9093\n\
         listeners=PLAINTEXT://:9092,CONTROLLER://:9093\n\
         inter.broker.listener.name=PLAINTEXT\n\
         advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093\n\
         controller.listener.names=CONTROLLER\n\
         listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL\n\
         num.network.threads=3\nnum.io.threads=8\nsocket.send.buffer.bytes=102400\n\
         socket.receive.buffer.bytes=102400\nsocket.request.max.bytes=104857600\n\
         log.dirs=/tmp/kraft-combined-logs\nnum.partitions=1\n\
         num.recovery.threads.per.data.dir=1\noffsets.topic.replication.factor=1\n\
         share.coordinator.state.topic.replication.factor=1\n\
         share.coordinator.state.topic.min.isr=1\n\
         transaction.state.log.replication.factor=1\ntransaction.state.log.min.isr=1\n\
         log.retention.hours=168\nlog.segment.bytes=1073741824\n\
         log.retention.check.interval.ms=300000\n",
    );
    let [client, controller] = &config.listeners[..] else { panic!("not two listeners") };
    assert!(!client.controller && !client.internal);
    assert_eq!(client.advertised().to_string(), "localhost:9092");
    assert!(controller.controller && controller.internal);
    let alone = Voter { id: BrokerId(1), address: controller.advertised() };
    assert_eq!(config.cluster.quorum.voters, [alone]);
    assert_eq!(config.network.sockets.send_buffer_bytes, NonZeroUsize::new(102_400));
    let [notice] = &config.notices[..] else { panic!("{:?}", config.notices) };
    assert!(notice.contains("without effect: num.io.threads, num.network.threads"), "{notice}");
}

#[test]
fn unsupported_features_are_rejected() {
    for (file, message) in [
        (
            "listeners=SASL_PLAINTEXT://localhost:9092\nsasl.enabled.mechanisms=GSSAPI",
            "GSSAPI (Kerberos) is not supported; use SCRAM-SHA-512",
        ),
        ("listeners=OUTSIDE://localhost:9092", "add OUTSIDE:PLAINTEXT"),
        ("authorizer.class.name=x.Y", "the Java class x.Y cannot be loaded"),
    ] {
        let errors = errors_of(file);
        assert!(errors.contains(message), "{file}: {errors}");
        assert_eq!(errors.lines().count(), 1, "{file}: {errors}");
    }
}

#[test]
fn inconsistent_values_are_rejected() {
    for (file, message) in [
        ("node.id=1\nbroker.id=2", "server.properties:2: `broker.id`: 2 differs from node.id=1"),
        ("listeners=PLAINTEXT", "`PLAINTEXT` is not of the form NAME://host:port"),
        ("listeners=PLAINTEXT://a:1,PLAINTEXT://a:2", "two listeners are named PLAINTEXT"),
        ("listeners=PLAINTEXT://a:70000", "not of the form"),
        ("advertised.listeners=X://a:1\nlisteners=PLAINTEXT://a:1", "`X` is not a listener"),
        ("log.dirs=/a,/a", "a directory is listed twice"),
        ("log.dirs=/a,", "a directory name is empty"),
        ("journal.max.bytes=134217728", "less than four times journal.file.bytes"),
        ("admin.listener=ftp://a:1", "is not of the form host:port or https://host:port"),
        ("admin.listener=https://:9644", "listener ADMIN uses TLS, which requires a key"),
        (
            "console.public=true\nlisteners=SASL_PLAINTEXT://localhost:1\nsasl.enabled.mechanisms=SCRAM-SHA-512",
            "it would bypass the authentication of listener SASL_PLAINTEXT",
        ),
        ("admin.listener=9644", "`9644` is not of the form host:port"),
        ("max.connections.per.ip.overrides=host:3", "`host:3` is not of the form address:count"),
        ("group.min.session.timeout.ms=1800001", "greater than group.max.session.timeout.ms"),
        ("inter.broker.listener.name=X", "`X` is not a client listener"),
    ] {
        let errors = errors_of(file);
        assert!(errors.contains(message), "{file}: {errors}");
    }
}

#[test]
fn special_values_have_the_same_meaning_as_in_kafka() {
    let config = from_file(
        "broker.id=7\nconnections.max.idle.ms=-1\n\
         admin.listener=\nqueued.max.request.bytes=50000000\ncontroller.quorum.voters=7@host:9093",
    );
    assert_eq!(config.node_id, BrokerId(7));
    assert_eq!(config.network.connections_max_idle, None);
    assert!(config.admin_listener.is_none());
    assert_eq!(config.memory.request_bytes, 50_000_000);
}

#[test]
fn rows_contain_every_key_with_its_value_and_source() {
    let file = "log.retention.hours=2\nbroker.id=4\nssl.keystore.password=secret";
    let rows = rows(&parse(&sources(file, &[], &["num.partitions=3"])).unwrap());
    assert_eq!(rows.len(), chronik_config_keys::broker_keys().count());
    let row = |key| {
        let row = rows.iter().find(|row| row.key == key).unwrap();
        (row.value.as_deref(), row.source.as_str())
    };
    assert_eq!(row("num.partitions"), (Some("3"), "--override"));
    assert_eq!(row("log.retention.hours"), (Some("2"), "server.properties:1"));
    assert_eq!(row("node.id"), (Some("4"), "derived"));
    assert_eq!(row("ssl.keystore.password"), (Some("[hidden]"), "server.properties:3"));
    assert_eq!(row("log.segment.bytes"), (Some("1073741824"), "default"));
    assert_eq!(row("log.dirs"), (Some("./data"), "derived"));
}

#[test]
fn memory_defaults_have_a_maximum() {
    let mut sources = sources("", &[], &[]);
    sources.machine = Machine { memory_bytes: 256 << 30, ..Machine::default() };
    let memory = parse(&sources).unwrap().memory;
    assert_eq!((memory.unflushed_bytes, memory.cached_bytes), (256 << 20, 32 << 20));
}

#[test]
fn buffers_and_threads_follow_the_cores() {
    let sized = |file: &str, cores: usize, memory_gib: u64| {
        let mut sources = sources(file, &[], &[]);
        sources.machine = Machine { cores, memory_bytes: memory_gib << 30, ..Machine::default() };
        let NodeConfig { memory, concurrency, .. } = parse(&sources).unwrap();
        let threads = [concurrency.flushers, concurrency.direct_writers, concurrency.segment_reads];
        (memory.unflushed_bytes >> 20, memory.fetch_bytes >> 20, threads)
    };
    assert_eq!(sized("", 1, 64), (256, 128, [1, 4, 16]));
    assert_eq!(sized("", 8, 64), (256, 128, [2, 4, 16]));
    assert_eq!(sized("", 16, 64), (512, 256, [4, 8, 32]));
    assert_eq!(sized("", 192, 512), (1024, 1024, [8, 16, 128]));
    assert_eq!(sized("", 64, 1), (128, 128, [8, 16, 128]), "a small container on a large host");
    assert_eq!(sized("worker.threads=2", 64, 256), sized("", 2, 256));

    let on_slow_disk = |file: &str| {
        let mut sources = sources(file, &[], &[]);
        sources.machine = Machine { cores: 64, memory_bytes: 256 << 30, ..Machine::default() };
        parse(&sources).unwrap().memory.slow_disk_unflushed_bytes >> 20
    };
    assert_eq!([on_slow_disk(""), on_slow_disk("memory.unflushed.bytes=536870912")], [256, 512]);
}

#[test]
fn the_defaults_fit_a_small_container() {
    let sized = |file: &str, memory_mib: u64, disk_mib: u64| {
        let mut sources = sources(file, &[], &[]);
        sources.machine.memory_bytes = memory_mib << 20;
        sources.machine.disk_bytes = Some(disk_mib << 20);
        parse(&sources)
    };
    for mib in [64, 128, 256, 512, 1024] {
        let NodeConfig { memory, journal, .. } = sized("", mib, 4 * mib).unwrap();
        let sum = memory.request_bytes
            + memory.unflushed_bytes
            + memory.cached_bytes
            + memory.decompressed_bytes
            + memory.fetch_bytes;
        assert!(sum as u64 <= (mib << 20) / 2, "{mib} MiB: {memory:?}");
        assert!(journal.max_bytes + journal.free_bytes_floor < 2 * (mib << 20), "{journal:?}");
    }
    let file = "memory.cached.bytes=99999999\njournal.file.bytes=33554432\njournal.free.bytes.floor=999999999";
    let NodeConfig { memory, journal, .. } = sized(file, 64, 256).unwrap();
    assert_eq!((memory.cached_bytes, journal.free_bytes_floor), (99_999_999, 999_999_999));
    assert_eq!(journal.max_bytes, 128 << 20);
    let errors = sized("", 63, 256).err().unwrap();
    assert!(errors[0].to_string().contains("a node needs 64 MiB"), "{errors:?}");
}

#[test]
fn placeholders_are_resolved_or_rejected() {
    const KEY: &str = "ssl.key.password";
    let file = "ssl.key.password=${env:A}-${own:/a:b}-${directory:/a:b}-${c}\n\
        config.providers.own.class=org.apache.kafka.common.config.provider.FileConfigProvider\n\
        node.id=${env:A}\nbroker.rack=${env:UNSET}";
    let mut sources = sources(file, &[("A", "7")], &["broker.rack=a"]);
    sources.read_file = Some(|path| Ok(ConfigFile { path: path.into(), text: "b=8\n".into() }));
    let config = parse(&sources).unwrap();
    assert_eq!(config.node_id, BrokerId(7));
    assert_eq!(config.settings[KEY].secret.as_ref().unwrap().expose(), "7-8-b=8-${c}");
    assert_eq!(config.static_configs[KEY], "[hidden]");
    for (value, reason) in [
        ("${env:A}", "A is not set"),
        ("${file:/a:b}", "cannot read /a"),
        ("${vault:a:b}", "not supported"),
    ] {
        assert!(errors_of(&format!("{KEY}={value}")).contains(reason), "{value}");
    }
}

#[test]
fn parameters_of_providers_restrict_placeholders() {
    let file = "config.providers.file.param.allowed.paths=/a, /b,\n\
        config.providers.directory.param.allowed.paths=/a\n\
        config.providers.env.param.allowlist.pattern=A|B\n\
        config.providers.unused.param.other=1";
    for (value, is_allowed) in [
        ("${file:/b/c:key}", true),
        ("${file:/bc:key}", false),
        ("${file:/a/../c:key}", false),
        ("${directory:/a:c}", true),
        ("${directory:/a:/c}", false),
        ("${env:A}", true),
        ("${env:AB}", false),
    ] {
        let setting = format!("ssl.key.password={value}");
        let mut sources = sources(file, &[("A", "1"), ("AB", "2")], &[setting.as_str()]);
        sources.read_file = Some(|path| Ok(ConfigFile { path: path.into(), text: "key=3".into() }));
        assert_eq!(parse(&sources).is_ok(), is_allowed, "{value}");
    }
}

#[test]
fn the_key_of_delegation_tokens_causes_a_notice() {
    assert!(from_file("delegation.token.secret.key=a").notices.concat().contains("use SCRAM"));
}

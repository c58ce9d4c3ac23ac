//! Configurations of clusters: roles, voters, controller listeners, time limits.

use super::*;

const THREE: &str = "controller.quorum.voters=1@a:19092,2@b:19092,3@c:19092\n\
     controller.listener.names=CONTROLLER\n\
     listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT\n";

fn three(rest: &str) -> String {
    format!("{THREE}{rest}\n")
}

/// The advertised listeners, each with its fields `controller` and `internal`.
fn listeners(config: &NodeConfig) -> Vec<(String, bool, bool)> {
    let one = |listener: &Listener| {
        let advertised = format!("{}://{}", listener.name, listener.advertised());
        (advertised, listener.controller, listener.internal)
    };
    config.listeners.iter().map(one).collect()
}

fn voters(config: &NodeConfig) -> Vec<String> {
    let one = |voter: &Voter| format!("{}@{}", voter.id, voter.address);
    config.cluster.quorum.voters.iter().map(one).collect()
}

#[test]
fn a_node_of_three_is_broker_and_voter() {
    let config = from_file(&three("node.id=2\nlisteners=PLAINTEXT://b:9092,CONTROLLER://:19092"));
    assert_eq!(config.cluster.roles, Roles { broker: true, controller: true });
    assert_eq!(voters(&config), ["1@a:19092", "2@b:19092", "3@c:19092"]);
    // The advertised address of the controller listener comes from the list of voters.
    assert_eq!(
        listeners(&config),
        [("PLAINTEXT://b:9092".into(), false, false), ("CONTROLLER://b:19092".into(), true, true)]
    );
    assert_eq!(config.notices, [] as [String; 0]);
}

#[test]
fn other_nodes_connect_to_the_inter_broker_listener_of_a_broker() {
    let config = from_file(&three(
        "node.id=4\nprocess.roles=broker\nlisteners=OUTSIDE://d:9092,INSIDE://d:9093\n\
         inter.broker.listener.name=INSIDE\n\
         listener.security.protocol.map=OUTSIDE:PLAINTEXT,INSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT",
    ));
    assert_eq!(config.cluster.roles, Roles { broker: true, controller: false });
    assert_eq!(
        listeners(&config),
        [("OUTSIDE://d:9092".into(), false, false), ("INSIDE://d:9093".into(), false, true)]
    );
}

#[test]
fn a_controller_without_broker_role_has_no_listener_for_clients() {
    let config =
        from_file(&three("node.id=3\nprocess.roles=controller\nlisteners=CONTROLLER://c:19092"));
    assert_eq!(config.cluster.roles, Roles { broker: false, controller: true });
    assert_eq!(listeners(&config), [("CONTROLLER://c:19092".into(), true, true)]);
}

#[test]
fn the_sample_files_of_kafka_for_single_roles_are_valid() {
    let common = "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,\
                  SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL\n\
                  controller.listener.names=CONTROLLER\nlog.dirs=/tmp/kraft-logs\n\
                  controller.quorum.bootstrap.servers=localhost:9093\n";
    let broker = from_file(&format!(
        "{common}process.roles=broker\nnode.id=2\nlisteners=PLAINTEXT://localhost:9092\n\
         inter.broker.listener.name=PLAINTEXT\nadvertised.listeners=PLAINTEXT://localhost:9092"
    ));
    assert_eq!(voters(&broker), [] as [&str; 0]);
    let servers = &broker.cluster.quorum.bootstrap_servers;
    assert_eq!(servers[..], [HostPort { host: "localhost".into(), port: 9093 }]);
    let controller = from_file(&format!(
        "{common}process.roles=controller\nnode.id=1\nlisteners=CONTROLLER://:9093\n\
         advertised.listeners=CONTROLLER://localhost:9093"
    ));
    assert_eq!(voters(&controller), ["1@localhost:9093"]);
}

#[test]
fn a_controller_is_the_only_voter_unless_others_are_configured() {
    let listeners = "controller.listener.names=CONTROLLER\n\
                     listeners=PLAINTEXT://a:9092,CONTROLLER://a:9093\n";
    for (servers, own) in [
        ("", Some("1@a:9093")),
        ("controller.quorum.bootstrap.servers=a:9093", Some("1@a:9093")),
        ("controller.quorum.bootstrap.servers=b:9093", None),
        ("controller.quorum.bootstrap.servers=b:9093,c:9093", None),
    ] {
        let config = from_file(&format!("{listeners}{servers}"));
        assert_eq!(voters(&config).first().map(String::as_str), own, "{servers}");
    }
    assert_eq!(voters(&from_file("")), ["1@:0"]);
}

#[test]
fn the_default_protocol_map_includes_controller_listeners() {
    let file = "controller.listener.names=RAFT\nlisteners=PLAINTEXT://a:1,RAFT://a:2";
    assert_eq!(from_file(file).listeners.len(), 2);
}

#[test]
fn error_messages_suggest_a_value() {
    let map = "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT\n";
    let two = "controller.quorum.voters=1@a:1,2@b:1\ncontroller.listener.names=CONTROLLER\n";
    for (file, message) in [
        (
            "controller.quorum.voters=1@a:1,2@b:1",
            "default: `controller.listener.names`: it is required in a cluster of several nodes; set \
             controller.listener.names=CONTROLLER and add CONTROLLER://host:port to listeners",
        ),
        (
            two,
            "there is no listener named CONTROLLER, which is required by controller.listener.names",
        ),
        (
            "process.roles=broker",
            "a node without the controller role needs the address of a controller",
        ),
        ("process.roles=", "no role is set; set process.roles=broker,controller"),
        ("process.roles=brokr", "must be one of"),
        ("controller.quorum.voters=1@a", "`1@a` is not of the form id@host:port"),
        ("controller.quorum.voters=1@:9093", "`1@:9093` is not of the form id@host:port"),
        ("controller.quorum.voters=-1@a:9093", "`-1@a:9093` is not of the form"),
        ("controller.quorum.bootstrap.servers=a", "`a` is not of the form host:port"),
        (
            "controller.listener.names=CONTROLLER\nlisteners=PLAINTEXT://a:1,CONTROLLER://a:2\n\
             controller.quorum.bootstrap.servers=a:2,b:2",
            "set controller.quorum.voters=1@host:port,… with all controllers, on each of them",
        ),
        ("listeners=CONTROLLER://a:1\ncontroller.listener.names=CONTROLLER", "for clients; add"),
        ("replica.selector.class=x.Y", "set org.apache.kafka.common.replica.RackAware"),
        ("broker.session.timeout.ms=500", "fenced between two heartbeats"),
        ("broker.heartbeat.interval.ms=0", "set 500, or less than half"),
        ("controller.quorum.election.timeout.ms=10", "set at least 50"),
        ("replica.lag.time.max.ms=0", "followers would never be in sync"),
    ] {
        let errors = errors_of(&format!("{file}\n{map}"));
        assert!(errors.contains(message), "{file}: {errors}");
    }
}

#[test]
fn inconsistent_roles_and_voters_are_rejected() {
    let all = "listeners=PLAINTEXT://d:9092,CONTROLLER://d:19092\n";
    for (file, message) in [
        (
            three(&format!("node.id=4\n{all}")),
            "it must include node 4, which is a controller (process.roles); add 4@host:port",
        ),
        (
            three("node.id=3\nprocess.roles=broker\nlisteners=PLAINTEXT://d:9092"),
            "it must not include node 3, which is only a broker (process.roles)",
        ),
        (
            three(&format!("node.id=4\nprocess.roles=broker\n{all}")),
            "CONTROLLER://d:19092 is a controller listener (controller.listener.names)",
        ),
        (
            three(&format!("node.id=3\nprocess.roles=controller\n{all}")),
            "PLAINTEXT://d:9092 is for clients, but this node is not a broker",
        ),
        (
            "controller.quorum.voters=1@a:1,1@b:1".into(),
            "`controller.quorum.voters`: voter 1 is listed twice",
        ),
        ("controller.quorum.voters=1@a:1,2@a:1".into(), "voters 1 and 2 have the same address a:1"),
        (
            three(
                "listeners=PLAINTEXT://a:1,CONTROLLER://a:2\ninter.broker.listener.name=CONTROLLER",
            ),
            "`CONTROLLER` is not a client listener in `listeners`; set PLAINTEXT",
        ),
    ] {
        let errors = errors_of(&file);
        assert!(errors.contains(message), "{file}: {errors}");
    }
}

#[test]
fn all_errors_of_a_cluster_are_reported_together() {
    let errors = errors_of(
        "node.id=4\ncontroller.quorum.voters=1@a:1,2,1@b:1\n\
         controller.quorum.bootstrap.servers=c\nreplica.selector.class=x.Y\n\
         broker.session.timeout.ms=400",
    );
    assert_eq!(errors.lines().count(), 7, "{errors}");
}

#[test]
fn cluster_keys_have_an_effect() {
    let config = from_file(
        "controller.quorum.election.timeout.ms=400\nmetadata.leader.ack.max.lag.ms=70\n\
         metadata.log.max.entries.between.snapshots=300\n\
         broker.session.timeout.ms=6000\nbroker.heartbeat.interval.ms=500\n\
         replica.lag.time.max.ms=4000\ncontrolled.shutdown.enable=false\n\
         replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector",
    );
    let cluster = &config.cluster;
    let millis = Duration::from_millis;
    assert_eq!(cluster.election_timeout, millis(400));
    assert_eq!(cluster.leader_ack_max_lag, millis(70));
    assert_eq!(cluster.snapshot_every, 300);
    assert_eq!((cluster.session_timeout, cluster.heartbeat_interval), (millis(6000), millis(500)));
    assert_eq!(cluster.replica_lag_time_max, millis(4000));
    assert!(!cluster.controlled_shutdown && cluster.rack_aware_fetch);
}

#[test]
fn an_even_number_of_voters_causes_a_notice() {
    let config = from_file(
        "controller.quorum.voters=1@a:1,2@b:1\ncontroller.listener.names=CONTROLLER\n\
         listeners=PLAINTEXT://a:9092,CONTROLLER://a:1",
    );
    assert!(config.notices[0].contains("has 2 voters"), "{:?}", config.notices);
}

#[test]
fn a_broker_warns_of_values_that_only_controllers_apply() {
    let keys = "delete.topic.enable=false\nunclean.leader.election.enable=FALSE";
    let broker = "node.id=4\nprocess.roles=broker\nlisteners=PLAINTEXT://d:9092";
    let notices = from_file(&three(&format!("{broker}\n{keys}"))).notices;
    assert_eq!(notices.len(), 1, "{notices:?}");
    assert!(notices[0].contains("own values of delete.topic.enable;"), "{notices:?}");

    let combined = "node.id=2\nlisteners=PLAINTEXT://b:9092,CONTROLLER://:19092";
    assert_eq!(from_file(&three(&format!("{combined}\n{keys}"))).notices, [] as [String; 0]);
}

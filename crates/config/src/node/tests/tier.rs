//! Tiered storage and backup.

use chronik_env::store::{Bucket, Credentials, StoreLocation};

use super::*;

const S3: &str = "remote.log.storage.url=s3://bucket/a/b/\n";
const KEYS: &str = "remote.log.storage.access.key=KEY\nremote.log.storage.secret.key=hush\n";
const CLUSTER: &str = "node.id=1\ncontroller.quorum.voters=1@127.0.0.1:9093,2@127.0.0.1:9094\n\
    controller.listener.names=CONTROLLER\n";
const BROKER: &str = "process.roles=broker,controller\n\
    listeners=PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093\n";

fn bucket_of(config: NodeConfig) -> Bucket {
    let Some(StoreLocation::Bucket(bucket)) = config.tier.location else { panic!("no bucket") };
    bucket
}

#[test]
fn the_url_enables_tiered_storage() {
    let config = from_file(&format!("{S3}{KEYS}remote.log.storage.endpoint=http://[::1]:9000/"));
    assert_eq!(config.static_configs["remote.log.storage.system.enable"], "true");
    assert_eq!(config.static_configs["remote.log.storage.secret.key"], "[hidden]");
    assert_eq!(config.notices, [] as [String; 0]);
    let bucket = bucket_of(config);
    assert_eq!((bucket.name.as_str(), bucket.folder.as_str()), ("bucket", "a/b"));
    assert_eq!(bucket.endpoint.as_deref(), Some("http://[::1]:9000"));
    assert!(from_file("").tier.location.is_none());
}

#[test]
fn only_a_single_node_has_a_default_directory() {
    for key in ["remote.log.storage.system.enable", "remote.log.backup.enable"] {
        let config = from_file(&format!("log.dirs=/data\n{key}=true"));
        assert_eq!(config.static_configs["remote.log.storage.url"], "file:///data/remote");
        assert_eq!(config.static_configs["remote.log.storage.system.enable"], "true");
        assert!(config.notices.concat().contains("is lost together with this disk"));
        let errors = errors_of(&format!("{CLUSTER}{BROKER}{key}=true"));
        assert!(errors.contains("set remote.log.storage.url on all nodes"), "{errors}");
    }
    let shared = from_file(&format!("{CLUSTER}{BROKER}remote.log.storage.url=file:///mnt/a"));
    assert!(shared.notices.concat().contains("all brokers must see the same files"));
}

#[test]
fn a_controller_needs_no_credentials() {
    let roles = "process.roles=controller\nlisteners=CONTROLLER://127.0.0.1:9093\n";
    let config = from_file(&format!("{CLUSTER}{roles}{S3}"));
    assert!(config.tier.location.is_none());
    assert_eq!(config.static_configs["remote.log.storage.system.enable"], "true");
}

#[test]
fn wrong_settings_of_the_store_are_rejected_without_their_secrets() {
    for (setting, message) in [
        ("url=bucket", "not the URL of a supported store"),
        ("url=s3://", "write s3://BUCKET or"),
        ("url=s3://host:9000/bucket", "belongs in remote.log.storage.endpoint"),
        ("url=s3://KEY:hush@bucket", "must not contain credentials"),
        ("url=https://host/bucket", "write s3://BUCKET here"),
        ("url=file://data", "three slashes"),
        ("endpoint=host:9000", "write https://HOST"),
        ("endpoint=http://host:99999", "write https://HOST"),
        ("endpoint=http://KEY:hush@host", "must not contain credentials"),
        ("region=eu west", "not the name of a region"),
        ("secret.key=", "`remote.log.storage.secret.key`: a bucket needs credentials"),
        ("access.key=a b", "contains spaces"),
        ("credentials=instance", "instance does not use"),
        ("system.enable=false", "false contradicts"),
    ] {
        let errors = errors_of(&format!("{S3}{KEYS}remote.log.storage.{setting}"));
        assert!(errors.contains(message) && !errors.contains("hush"), "{setting}: {errors}");
        assert_eq!(errors.lines().count(), 1, "{setting}: {errors}");
    }
}

#[test]
fn an_incomplete_source_of_credentials_is_not_replaced() {
    let credentials = |source: &str, environment: &[(&str, &str)]| {
        let file = format!("{S3}remote.log.storage.credentials={source}");
        parse(&sources(&file, environment, &[])).ok().map(|config| bucket_of(config).credentials)
    };
    let role = [("AWS_WEB_IDENTITY_TOKEN_FILE", "/token"), ("AWS_ROLE_ARN", "role")];
    let agent = [
        ("AWS_CONTAINER_CREDENTIALS_FULL_URI", "http://127.0.0.1:1"),
        ("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", "/token"),
    ];
    assert!(matches!(credentials("web-identity", &role), Some(Credentials::WebIdentity { .. })));
    assert!(matches!(credentials("container", &agent), Some(Credentials::ContainerUrl { .. })));
    assert!(matches!(credentials("instance", &role), Some(Credentials::Instance { .. })));
    assert!(credentials("static", &role).is_none());
    assert!(credentials("web-identity", &role[..1]).is_none());
    assert!(credentials("container", &agent[..1]).is_none());
    assert!(credentials("instance", &[("AWS_EC2_METADATA_DISABLED", "true")]).is_none());
}

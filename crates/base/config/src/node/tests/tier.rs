//! Tiered storage and backup.

use chronik_env::store::{Bucket, Credentials, S3 as S3Settings, Service, StoreLocation};

use super::*;

const S3: &str = "remote.log.storage.url=s3://bucket/a/b/\n";
const KEYS: &str = "remote.log.storage.access.key=KEY\nremote.log.storage.secret.key=hush\n";
const CLUSTER: &str = "node.id=1\ncontroller.quorum.voters=1@127.0.0.1:9093,2@127.0.0.1:9094\n\
    controller.listener.names=CONTROLLER\n";
const BROKER: &str = "process.roles=broker,controller\n\
    listeners=PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093\n";

fn bucket_of(config: NodeConfig) -> Bucket {
    let Some(StoreLocation::Bucket(bucket)) = config.tier.location else { panic!("no bucket") };
    *bucket
}

fn s3_of(config: NodeConfig) -> S3Settings {
    let Service::S3(s3) = bucket_of(config).service else { panic!("not S3") };
    s3
}

#[test]
fn the_variables_of_aws_apply_without_the_keys() {
    let file = format!("{S3}{KEYS}");
    let config = |file: &str, variables: &[(&str, &str)]| {
        parse(&sources(file, variables, &[])).ok().unwrap()
    };
    let all =
        [("AWS_REGION", "eu-west-1"), ("AWS_SESSION_TOKEN", "token"), ("AWS_CA_BUNDLE", "/ca.pem")];
    let has_token = |s3: &S3Settings| matches!(&s3.credentials, Credentials::Static(key) if key.session_token.is_some());
    assert_eq!(config(&file, &all).tier.ca_file, Some("/ca.pem".into()));
    let s3 = s3_of(config(&file, &all));
    assert!(s3.region == "eu-west-1" && has_token(&s3) && s3.has_checksums && s3.is_virtual_hosted);
    let other_key = config(&file, &[all[1], ("AWS_ACCESS_KEY_ID", "OTHER")]);
    assert!(
        other_key.notices.concat().contains("AWS_SESSION_TOKEN is not used")
            && !has_token(&s3_of(other_key))
    );
    let ceph = format!(
        "{file}remote.log.storage.url=s3://tenant:bucket\nremote.log.storage.endpoint=http://ceph\nremote.log.storage.region=default"
    );
    let s3 = s3_of(config(&ceph, &all));
    assert!(s3.region == "default" && !s3.has_checksums && !s3.is_virtual_hosted);
}

#[test]
fn azure_and_google_need_one_complete_source_of_credentials() {
    let file = |keys: &str| {
        Vec::from_iter(keys.split(' ').map(|key| format!("remote.log.storage.{key}"))).join("\n")
    };
    for (keys, message) in [
        ("url=azure://c secret.key=hush", "name of the storage account"),
        ("url=azure://c account=a", "set either"),
        ("url=azure://c account=a secret.key=hush session.token=hush", "set either"),
        ("url=azure://c account=a credentials=web-identity", "AZURE_FEDERATED_TOKEN_FILE"),
        ("url=azure://c account=a credentials=instance secret.key=hush", "instance does not use"),
        ("url=gs://b", "service account"),
        ("url=gs://b credentials=container", "static and instance"),
    ] {
        let errors = errors_of(&file(keys));
        assert!(errors.contains(message) && !errors.contains("hush"), "{keys}: {errors}");
    }
    let google = from_file(&file("url=gs://b/p key.file=/key.json region=r"));
    assert!(google.notices.concat().contains("remote.log.storage.region"));
    assert!(matches!(bucket_of(google).service, Service::Google { key_file: Some(_) }));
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
        parse(&sources(&file, environment, &[])).ok().map(|config| s3_of(config).credentials)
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

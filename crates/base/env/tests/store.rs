//! The object stores: their common contract, the faults of the simulated one, and S3 with a server on this machine.

#![cfg(test)]
#![cfg(not(chronik_sim))]
#![allow(clippy::disallowed_methods, reason = "the library reads a key from a real file")]

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use chronik_env::store::StoreErrorKind::{Denied, NoCredentials, NotFound, Other, Throttled};
use chronik_env::store::{
    AwsKey, AzureCredentials, Bucket, Credentials, ObjectStore, S3, Service, SimStore, StoreFaults,
    StoreLocation, open,
};
use chronik_types::Secret;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpListener;
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::time::timeout;

const DEADLINE: Duration = Duration::from_secs(60);

fn chunks() -> Vec<Bytes> {
    vec!["abc".into(), "def".into()]
}

async fn all_names(store: &dyn ObjectStore, folder: &str) -> Vec<String> {
    let mut names = Vec::new();
    let mut token = None;
    loop {
        let page = store.list(folder, token.as_deref()).await.unwrap();
        names.extend(page.names);
        token = page.next;
        if token.is_none() {
            return names;
        }
    }
}

async fn check_contract(store: &dyn ObjectStore) {
    assert!(all_names(store, "a").await.is_empty() && store.folders().await.unwrap().is_empty());
    let names: Vec<_> = (10..22).map(|n| format!("a/data/{}/{n}", n / 5)).collect();
    for name in names.iter().rev().map(String::as_str).chain(["a/data-2/x", "b/x"]) {
        store.put(name, chunks()).await.unwrap();
    }
    assert_eq!(all_names(store, "a/data").await, names);
    assert_eq!(store.folders().await.unwrap(), ["a", "b"]);
    for (range, content) in [(None, "abcdef"), (Some(2..4), "cd"), (Some(5..99), "f")] {
        assert_eq!(store.get("b/x", range).await.unwrap(), content);
    }
    assert_eq!(store.get("b/x", Some(6..7)).await.unwrap_err().kind, NotFound);
    for name in names.iter().chain(&names) {
        store.delete(name).await.unwrap();
        assert_eq!(store.get(name, None).await.unwrap_err().kind, NotFound);
    }
    assert_eq!(all_names(store, "a").await, ["a/data-2/x"]);
}

#[tokio::test]
async fn the_simulated_store_and_a_directory_follow_the_contract() {
    check_contract(&SimStore::new(1)).await;
    let root = std::env::temp_dir().join(format!("chronik env store {}", std::process::id()));
    let store = open(&StoreLocation::Directory(root.clone()), None).unwrap();
    assert!(!root.exists(), "opening does not touch the store");
    check_contract(&*store).await;
    assert_eq!(root.join("a/data").read_dir().unwrap().count(), 0, "empty folders are removed");
    let info = store.describe("b/x").await.unwrap();
    assert!(info.bytes == 6 && info.modified.is_some(), "{info:?}");
    let in_file = open(&StoreLocation::Directory(root.join("b/x")), None).unwrap();
    assert_eq!(in_file.get("a/x", None).await.unwrap_err().kind, Other);
    std::fs::remove_dir_all(root).unwrap();
}

#[tokio::test(start_paused = true)]
async fn failed_puts_of_the_simulated_store_can_take_effect() {
    let store = SimStore::new(1);
    let none = StoreFaults::default;
    for (name, faults) in [
        ("a/failed", StoreFaults { error_rate: 1.0, ..none() }),
        ("a/outage", StoreFaults { outage: Some(Throttled), ..none() }),
        ("a/lost", StoreFaults { lost_response_rate: 1.0, ..none() }),
        ("a/late", StoreFaults { late_put_rate: 1.0, ..none() }),
        ("a/dropped", StoreFaults { hangs: true, ..none() }),
    ] {
        store.set_faults(faults);
        assert!(!matches!(timeout(DEADLINE, store.put(name, chunks())).await, Ok(Ok(()))));
    }
    let fork = store.fork(2);
    store.apply_late_puts();
    assert_eq!(store.names(), ["a/dropped", "a/late", "a/lost"]);
    assert_eq!(all_names(&fork, "a").await, ["a/lost"]);
    store.set_faults(StoreFaults { omission_rate: 1.0, corruption_rate: 1.0, ..none() });
    assert!(all_names(&store, "a").await.is_empty());
    for _ in 0..20 {
        assert_ne!(store.get("a/lost", None).await.unwrap(), "abcdef");
    }
}

/// A server on the loopback address. It reports the head of each request.
struct Mock {
    url: String,
    heads: UnboundedReceiver<String>,
}

impl Mock {
    /// `respond` gives status and body for a head. With status 0, the server waits and reports `closed`.
    async fn start(respond: impl Fn(&str) -> (u16, String) + Send + 'static) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let (sender, heads) = unbounded_channel();
        tokio::spawn(async move {
            loop {
                let mut stream = BufReader::new(listener.accept().await.unwrap().0);
                let mut head = String::new();
                while stream.read_line(&mut head).await.unwrap() > 2 {}
                let length = head.lines().find_map(|line| line.strip_prefix("content-length: "));
                let mut body = vec![0; length.map_or(0, |length| length.parse().unwrap())];
                stream.read_exact(&mut body).await.unwrap();
                let (status, body) = respond(&head);
                sender.send(head).unwrap();
                if status == 0 {
                    let _ = stream.read(&mut [0]).await;
                    sender.send("closed".into()).unwrap();
                    continue;
                }
                let response = format!(
                    "HTTP/1.1 {status} X\r\nETag: \"1\"\r\nLast-Modified: Thu, 01 Jan 2026 00:00:00 GMT\r\n\
                     Connection: close\r\nContent-Length: {}\r\n\r\n{body}",
                    body.len()
                );
                stream.write_all(response.as_bytes()).await.unwrap();
            }
        });
        Self { url, heads }
    }

    fn received(&mut self) -> Vec<String> {
        std::iter::from_fn(|| self.heads.try_recv().ok()).collect()
    }
}

fn key() -> Credentials {
    Credentials::Static(AwsKey {
        id: "KEY".into(),
        secret: Secret::new("hidden"),
        session_token: None,
    })
}

fn bucket(endpoint: &str, credentials: Credentials) -> Arc<dyn ObjectStore> {
    let name = "bucket".into();
    let folder = "pre/fix".into();
    let region = "eu-west-1".into();
    let service = Service::S3(S3 {
        region,
        credentials,
        is_virtual_hosted: false,
        has_checksums: false,
        kms_key: None,
    });
    let bucket = Bucket { name, folder, endpoint: Some(endpoint.into()), service };
    open(&StoreLocation::Bucket(Box::new(bucket)), None).unwrap()
}

#[tokio::test]
async fn an_error_of_s3_is_one_line_with_its_cause_after_one_attempt() {
    for (status, code, kind, cause) in [
        (404, "NoSuchKey", NotFound, "not found"),
        (416, "InvalidRange", NotFound, "too short"),
        (404, "NoSuchBucket", Other, "the bucket does not exist"),
        (403, "InvalidAccessKeyId", Denied, "the access key is unknown"),
        (403, "SignatureDoesNotMatch", Denied, "the secret key is wrong"),
        (403, "AccessDenied", Denied, "lack a permission"),
        (400, "AuthorizationHeaderMalformed", Other, "another region"),
        (301, "PermanentRedirect", Other, "another region"),
        (503, "SlowDown", Throttled, "overloaded"),
        (500, "InternalError", Other, "InternalError: It's wrong)"),
    ] {
        let body = format!(
            "<Error><Code>{code}</Code><Message>It&apos;s\nwrong</Message><Token>hidden</Token></Error>"
        );
        let mut mock = Mock::start(move |_| (status, body.clone())).await;
        let store = bucket(&mock.url, key());
        let error = store.get("a/x", None).await.unwrap_err();
        assert_eq!(error.kind, kind, "{error}");
        assert!(error.message.starts_with("cannot read s3://bucket/pre/fix/a/x: "), "{error}");
        let put = store.put("a/x", chunks()).await.unwrap_err();
        let list = store.list("a", None).await.unwrap_err();
        for text in [error.message, put.message, list.message] {
            assert!(text.contains(cause), "{text}");
            assert!(!text.contains(['<', '\n']) && !text.contains("hidden"), "{text}");
        }
        assert_eq!(store.delete("a/x").await.is_ok(), kind == NotFound);
        let heads = mock.received();
        assert_eq!(heads.len(), 4);
        assert!(heads[3].starts_with("DELETE /bucket/pre/fix/a/x "), "{heads:?}");
    }
}

#[tokio::test]
async fn an_unreachable_endpoint_is_named() {
    let socket = tokio::net::TcpSocket::new_v4().unwrap();
    socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let url = format!("http://{}", socket.local_addr().unwrap());
    let error = bucket(&url, key()).folders().await.unwrap_err();
    assert!(error.message.contains(&format!("cannot connect to {url}: ")), "{error}");
}

#[tokio::test]
async fn listings_of_s3_continue_and_hide_the_prefix() {
    let mut mock = Mock::start(|head| {
        let (name, token) = match head.contains("continuation-token=T") {
            true => ("b", ""),
            false => ("a", "<NextContinuationToken>T</NextContinuationToken>"),
        };
        let body = format!(
            "<ListBucketResult><Contents><Key>pre/fix/a/{name}</Key><Size>1</Size>\
             <LastModified>2026-01-01T00:00:00Z</LastModified></Contents>\
             <CommonPrefixes><Prefix>pre/fix/{name}/</Prefix></CommonPrefixes>{token}</ListBucketResult>"
        );
        (200, body)
    })
    .await;
    let store = bucket(&mock.url, key());
    assert_eq!(all_names(&*store, "a").await, ["a/a", "a/b"]);
    assert!(mock.received()[0].contains("prefix=pre%2Ffix%2Fa%2F "));
    assert_eq!(store.folders().await.unwrap(), ["a", "b"]);
}

#[tokio::test]
async fn dropping_a_call_closes_its_connection() {
    let mut mock = Mock::start(|_| (0, String::new())).await;
    let store = bucket(&mock.url, key());
    tokio::select! {
        result = store.get("a/x", None) => panic!("{result:?}"),
        _ = mock.heads.recv() => {}
    }
    assert_eq!(timeout(DEADLINE, mock.heads.recv()).await.unwrap().unwrap(), "closed");
}

#[tokio::test]
async fn credentials_of_an_instance_come_from_its_metadata_service() {
    let mut service = Mock::start(|head| match head.contains("security-credentials/role ") {
        true => {
            let json = r#"{"AccessKeyId": "ROLE", "SecretAccessKey": "s", "Token": "t",
                "Expiration": "2200-01-01T00:00:00Z"}"#;
            (200, json.into())
        }
        false => (200, "role".into()),
    })
    .await;
    let mut server = Mock::start(|_| (200, "abc".into())).await;
    let store = bucket(&server.url, Credentials::Instance { endpoint: Some(service.url.clone()) });
    assert!(service.received().is_empty());
    assert_eq!(store.get("a/x", None).await.unwrap(), "abc");
    assert_eq!(service.received().len(), 3);
    assert!(server.received()[0].contains("Credential=ROLE/"));

    let no_role = Mock::start(|_| (404, String::new())).await;
    let store = bucket(&server.url, Credentials::Instance { endpoint: Some(no_role.url.clone()) });
    let error = store.delete("a/x").await.unwrap_err();
    assert_eq!(error.kind, NoCredentials { is_refused: true });
    assert!(error.message.starts_with("no credentials from the instance metadata"), "{error}");
}

/// The values of a header in these requests.
fn header_values(heads: &[String], name: &str) -> Vec<Option<String>> {
    let value = |line: &str| Some(line.strip_prefix(name)?.strip_prefix(": ")?.to_owned());
    heads.iter().map(|head| head.lines().find_map(value)).collect()
}

#[tokio::test]
async fn short_lived_objects_have_the_standard_class_and_others_the_default() {
    let mut mock = Mock::start(|_| (200, String::new())).await;
    let of_service = |service| {
        let endpoint = Some(mock.url.clone());
        let bucket = Bucket { name: "bucket".into(), folder: String::new(), endpoint, service };
        open(&StoreLocation::Bucket(Box::new(bucket)), None).unwrap()
    };

    let key_file = std::env::temp_dir().join(format!("chronik-env-key-{}", std::process::id()));
    let account =
        r#"{"private_key": "", "private_key_id": "", "client_email": "", "disable_oauth": true}"#;
    std::fs::write(&key_file, account).unwrap();
    let google = of_service(Service::Google { key_file: key_file.to_str().map(str::to_owned) });
    std::fs::remove_file(key_file).unwrap();

    let credentials = AzureCredentials::Key(Secret::new("a2V5"));
    let azure = of_service(Service::Azure { account: "account".into(), credentials });

    for (store, header, class) in [
        (bucket(&mock.url, key()), "x-amz-storage-class", "STANDARD"),
        (google, "x-goog-storage-class", "STANDARD"),
        (azure, "x-ms-access-tier", "Hot"),
    ] {
        store.put_short_lived("a/x", chunks()).await.unwrap();
        store.put("a/y", chunks()).await.unwrap();
        assert_eq!(header_values(&mock.received(), header), [Some(class.to_owned()), None]);
    }
}

#[tokio::test]
async fn only_a_store_that_refuses_the_class_gets_objects_without_one() {
    const HEADER: &str = "x-amz-storage-class";
    for (code, refuses_plain_writes, classes) in [
        ("InvalidStorageClass", false, [true, false, false].as_slice()),
        ("RequestTimeout", false, &[true, true]),
        ("InvalidArgument", true, &[true, false, true, false]),
    ] {
        let respond = move |head: &str| match refuses_plain_writes || head.contains(HEADER) {
            true => (400, format!("<Error><Code>{code}</Code></Error>")),
            false => (200, String::new()),
        };
        let mut mock = Mock::start(respond).await;
        let store = bucket(&mock.url, key());

        for _ in 0..2 {
            let result = store.put_short_lived("a/x", chunks()).await;
            assert_eq!(result.is_ok(), code == "InvalidStorageClass", "{code}: {result:?}");
        }
        let sent = header_values(&mock.received(), HEADER);
        assert_eq!(Vec::from_iter(sent.iter().map(Option::is_some)), classes, "{code}");
    }
}

//! The token of Amazon MSK: a URL with Signature Version 4 in its query, in Base64.

use aws_lc_rs::{digest, hmac};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use chronik_env::http::encode_form;
use chronik_env::store::AwsKey;
use chronik_types::{Secret, Timestamp};

const ALGORITHM: &str = "AWS4-HMAC-SHA256";

/// A GET request to sign.
struct Request<'r> {
    host: &'r str,
    path: &'r str,
    /// With `X-Amz-Expires`.
    query: &'r [(&'r str, &'r str)],
    region: &'r str,
    service: &'r str,
    payload_hash: &'r str,
}

fn sha256(text: &str) -> String {
    hex::encode(digest::digest(&digest::SHA256, text.as_bytes()))
}

fn hmac_sha256(key: &[u8], text: &str) -> Vec<u8> {
    hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), text.as_bytes()).as_ref().to_vec()
}

fn signed_url(request: &Request<'_>, key: &AwsKey, now: Timestamp) -> String {
    let Request { host, path, query, region, service, payload_hash } = *request;
    let now = jiff::Timestamp::from_millisecond(now.0).unwrap_or_default();
    let time = now.strftime("%Y%m%dT%H%M%SZ").to_string();
    let day = now.strftime("%Y%m%d").to_string();
    let scope = [&day, region, service, "aws4_request"];
    let credential = format!("{}/{}", key.id, scope.join("/"));

    let mut query = query.to_vec();
    query.extend([
        ("X-Amz-Algorithm", ALGORITHM),
        ("X-Amz-Credential", &credential),
        ("X-Amz-Date", &time),
        ("X-Amz-SignedHeaders", "host"),
    ]);
    if let Some(token) = &key.session_token {
        query.push(("X-Amz-Security-Token", token.expose()));
    }
    query.sort_unstable();
    let query = encode_form(&query);

    let canonical = format!("GET\n{path}\n{query}\nhost:{host}\n\nhost\n{payload_hash}");
    let text = format!("{ALGORITHM}\n{time}\n{}\n{}", scope.join("/"), sha256(&canonical));

    let mut signing_key = format!("AWS4{}", key.secret.expose()).into_bytes();
    for part in scope {
        signing_key = hmac_sha256(&signing_key, part);
    }
    let signature = hmac_sha256(&signing_key, &text);
    format!("https://{host}{path}?{query}&X-Amz-Signature={}", hex::encode(signature))
}

pub(super) fn msk_token(region: &str, key: &AwsKey, now: Timestamp) -> Secret {
    let request = Request {
        host: &format!("kafka.{region}.amazonaws.com"),
        path: "/",
        query: &[("Action", "kafka-cluster:Connect"), ("X-Amz-Expires", "900")],
        region,
        service: "kafka-cluster",
        payload_hash: &sha256(""),
    };
    // The signers of AWS add the agent after the signature.
    let agent = encode_form(&[("User-Agent", concat!("chronik/", env!("CARGO_PKG_VERSION")))]);
    Secret::new(URL_SAFE_NO_PAD.encode(format!("{}&{agent}", signed_url(&request, key, now))))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The example in "Authenticating Requests: Using Query Parameters" of the API reference of Amazon S3.
    #[test]
    fn the_signature_is_that_of_the_published_example() {
        let secret = Secret::new("wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY");
        let key = AwsKey { id: "AKIAIOSFODNN7EXAMPLE".to_owned(), secret, session_token: None };
        let request = Request {
            host: "examplebucket.s3.amazonaws.com",
            path: "/test.txt",
            query: &[("X-Amz-Expires", "86400")],
            region: "us-east-1",
            service: "s3",
            payload_hash: "UNSIGNED-PAYLOAD",
        };
        let url = signed_url(&request, &key, Timestamp(1_369_353_600_000));
        assert!(
            url.ends_with("=aeeed9bbccd4d02ee5c0109b86d86835f995330da4c265957d157751f604d404"),
            "{url}"
        );
    }
}

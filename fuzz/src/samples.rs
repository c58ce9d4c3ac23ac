//! Valid inputs of the fuzz targets. Mutated valid inputs reach more code than random bytes.

use chronik_protocol::batch::BatchBuilder;
use chronik_protocol::compression::{CompressionType, compress};
use chronik_types::{ProducerEpoch, ProducerId, Timestamp};

const NODE: &[u8] = include_bytes!("../../tests/cluster/node1.properties");
/// Key stores of each format and encryption, with the password `secret`.
const KEY_STORES: [&[u8]; 7] = [
    include_bytes!("../../crates/drivers/net/src/tls/tests/stores/server.jks"),
    include_bytes!("../../crates/drivers/net/src/tls/tests/stores/trust.jks"),
    include_bytes!("../../crates/drivers/net/src/tls/tests/stores/server.pem"),
    include_bytes!("../../crates/drivers/net/src/tls/tests/stores/server-encrypted.pem"),
    include_bytes!("../../crates/drivers/net/src/tls/tests/stores/server-keytool.p12"),
    include_bytes!("../../crates/drivers/net/src/tls/tests/stores/server-legacy.p12"),
    include_bytes!("../../crates/drivers/net/src/tls/tests/stores/trust.p12"),
];
const NAMES: [&[u8]; 2] = [
    b"\x10^CN=(.*?)[,$].*CN=alice,OU=Clients",
    b"\x00KafkaServer { a.PlainLoginModule required /* a user */ user_alice=\"secret\"; };",
];
/// Number of bytes at the start of the input that select the variant of a test.
const CHOICES: usize = 2;

/// Valid inputs of the target `name`. Empty for targets that create valid data themselves.
#[must_use]
pub fn samples(name: &str) -> Vec<Vec<u8>> {
    match name {
        "avro_payloads" | "avro_schemas" | "framing" | "json_tree" => crate::schemas::samples(name),
        "protobuf_descriptors" | "protobuf_payloads" | "protobuf_texts" => {
            crate::protobuf::samples(name)
        }
        "batches" => {
            CompressionType::ALL.into_iter().map(|codec| prefixed(0, 1, &batch(codec))).collect()
        }
        "decompression" => {
            let text = b"compressible ".repeat(40);
            let packed = |codec| compress(codec, None, &text).expect("it can be compressed");
            (0..)
                .zip(CompressionType::ALL)
                .map(|(n, codec)| prefixed(n, CHOICES, &packed(codec)))
                .collect()
        }
        "key_stores" => KEY_STORES.iter().map(|sample| sample.to_vec()).collect(),
        "json_payloads" | "json_schemas" => crate::json_schemas::samples(name),
        "logins" => crate::logins::samples(),
        "names" => NAMES.iter().map(|sample| sample.to_vec()).chain([certificate()]).collect(),
        "registry_records" | "registry_requests" => crate::registry::samples(name),
        "properties" => vec![NODE.to_vec()],
        "values" => vec![b"\x82\xa1a\x93\xc0\xca\x3f\0\0\0\xc4\x01b\x07\xd4\x01c".to_vec()],
        _ => Vec::new(),
    }
}

/// Writes the samples to the corpus of `fuzz/run`.
pub fn write_samples(name: &str) {
    for (n, sample) in samples(name).iter().enumerate() {
        let path = format!("corpus/{name}/sample-{n}");
        std::fs::write(&path, sample).unwrap_or_else(|error| eprintln!("{path}: {error}"));
    }
}

fn prefixed(choice: u8, choices: usize, bytes: &[u8]) -> Vec<u8> {
    let mut input = vec![choice, 1];
    input.truncate(choices);
    input.extend_from_slice(bytes);
    input
}

fn batch(codec: CompressionType) -> Vec<u8> {
    let mut builder = BatchBuilder::new().producer(ProducerId(7), ProducerEpoch(1), 3);
    if codec != CompressionType::None {
        builder = builder.compression(codec, None);
    }
    for value in [&b"one"[..], b"two two two two", b""] {
        builder
            .append(Timestamp(1_700_000_000_000), Some(b"key"), Some(value), &[])
            .expect("it fits");
    }
    builder.build().expect("it fits").to_vec()
}

/// The certificate of a client.
fn certificate() -> Vec<u8> {
    let pem = include_bytes!("../../crates/drivers/net/src/tls/tests/stores/alice.pem");
    let store = chronik_security::key_store::parse_store(pem, None, None).expect("a valid store");
    store.keys[0].chain[0].to_vec()
}

"""The cases of `run`, with the accepted findings of testssl.sh and tlsfuzzer."""

import json
import os
import re
import subprocess
from pathlib import Path

import pytest
from harness import OPTIONS, Node, command

HERE = Path(__file__).resolve().parent
TIMEOUT_S = 600
# Accepted findings of testssl.sh: the test certificate is not that of a public authority, and the client chooses among ciphers that are all
# strong.
ACCEPTED_TESTSSL = ("cert_", "overall_grade", "grade_cap_reason", "cipher_order")
SERIOUS = ("MEDIUM", "HIGH", "CRITICAL", "FATAL")
# rustls has neither RSA key exchange nor CBC.
TLS12 = ("-d", "-C", "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256")
FUZZERS = {
    "tls13-conversation": (), "tls13-finished": (), "tls13-finished-plaintext": (), "tls13-keyupdate": (), "tls13-ccs": (),
    "tls13-empty-alert": (), "tls13-unencrypted-alert": (), "tls13-zero-content-type": (), "tls13-zero-length-data": (),
    "tls13-invalid-ciphers": (), "tls13-nociphers": (), "tls13-keyshare-omitted": (), "tls13-record-padding": (),
    "tls13-record-layer-limits": (), "tls13-legacy-version": (), "tls13-version-negotiation": TLS12, "tls13-hrr": (),
    "tls13-0rtt-garbage": (), "tls13-count-tickets": ("-t", "0"), "tls13-connection-abort": ("-e", "After NewSessionTicket"),
    "conversation": TLS12, "ccs": TLS12, "connection-abort": TLS12, "early-application-data": TLS12, "fuzzed-ciphertext": TLS12,
    "invalid-content-type": TLS12, "invalid-compression-methods": TLS12, "record-layer-fragmentation": TLS12,
    "truncating-of-client-hello": TLS12, "zero-length-data": TLS12, "renegotiation-disabled": TLS12, "version-numbers": TLS12,
    "aes-gcm-nonces": ("-d",),
}
# Accepted findings of tlsfuzzer, which are properties of rustls: the first words of the conversations, and the reason.
OTHER_ALERT = "the connection ends, but with another alert or without one"
ACCEPTED = {
    "tls13-finished": ("padding|truncation", OTHER_ALERT),
    "tls13-finished-plaintext": ("Unencrypted Finished", OTHER_ALERT),
    "tls13-keyupdate": ("app data split|multiple KeyUpdate|.* appdata between", "new keys follow with the next response; another alert"),
    "tls13-empty-alert": ("empty alert", OTHER_ALERT),
    "tls13-zero-content-type": ("zero content type", OTHER_ALERT),
    "tls13-zero-length-data": (".* interleaved in handshake", OTHER_ALERT),
    "tls13-invalid-ciphers": ("only invalid cipher", OTHER_ALERT),
    "tls13-nociphers": ("tls13-no-ciphers", OTHER_ALERT),
    "tls13-keyshare-omitted": ("key_share extension omitted", OTHER_ALERT),
    "tls13-record-layer-limits": ("max size payload|too big", "another alert; the largest records contain no Kafka request"),
    "tls13-legacy-version": ("version", "the field is ignored if the client supports TLS 1.3"),
    "tls13-version-negotiation": ("fallback from TLS 1.8 to 1.1", "TLS 1.1 is not supported"),
    "tls13-0rtt-garbage": ("handshake with invalid 0-RTT", "no client has a ticket for early data"),
    "ccs": ("two bytes long CCS", OTHER_ALERT),
    "record-layer-fragmentation": ("maximum size|non fragmented", "handshake messages of 64 KiB are rejected"),
    "truncating-of-client-hello": ("(big|huge|max) pad", "handshake messages of 64 KiB are rejected"),
    "aes-gcm-nonces": ("sanity", "the conversation requires a cipher with CBC"),
    "renegotiation-disabled": ("try .* renegotiation", "the refusal follows with the next response"),
}


class Broker(Node):
    """One listener with TLS and a certificate for localhost."""

    def __init__(self, folder):
        super().__init__(folder)
        key, self.certificate, self.store = (folder / name for name in ("server.key", "server.crt", "server.pem"))
        command(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "30", "-subj", "/CN=localhost",
                 "-addext", "subjectAltName=DNS:localhost", "-keyout", key, "-out", self.certificate])
        self.store.write_text(key.read_text() + self.certificate.read_text())
        self.listeners = ["SSL"]
        self.settings["ssl.keystore.location"] = self.store


@pytest.fixture(scope="module")
def broker(tmp_path_factory):
    with Broker(tmp_path_factory.mktemp("broker")) as broker:
        broker.start()
        yield broker
        assert broker.alive() and not broker.panics(), broker.tail()


def scan(broker):
    """Returns the serious findings."""
    report = broker.folder / "testssl.json"
    done = subprocess.run(
        ["testssl", "--quiet", "--warnings", "off", "--color", "0", "--nodns", "none", "--add-ca", broker.certificate, "--jsonfile", report,
         f"localhost:{broker.port}"], capture_output=True, text=True, timeout=TIMEOUT_S,
    )
    findings = json.loads(report.read_text()) if report.exists() else []
    if not findings:
        return done.stdout + done.stderr
    serious = [one for one in findings if one["severity"] in SERIOUS and not one["id"].startswith(ACCEPTED_TESTSSL)]
    return "\n".join(f"{one['severity']} {one['id']}: {one['finding']}" for one in serious)


def fuzz(broker, name, options):
    """Returns the output if a conversation did not end as the protocol requires."""
    done = subprocess.run(
        [OPTIONS.tlsfuzzer_python, "-B", HERE / "conversation.py", f"test-{name}", "-h", "localhost", "-p", str(broker.port), *options],
        stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=TIMEOUT_S, env={**os.environ, "PYTHONPATH": OPTIONS.tlsfuzzer},
    )
    if done.returncode == 0:
        return ""
    # The output ends with the names of the conversations that failed.
    output, _, failed = done.stdout.rpartition("\nFAILED:\n")
    failed = re.findall(r"^\t'(.*)'$", failed, re.MULTILINE)
    pattern, reason = ACCEPTED.get(name, ("(?!)", ""))
    findings = [conversation for conversation in failed if not re.match(pattern, conversation)]
    if failed and not findings:
        print(f"accepted {len(failed)} findings of {name}: {reason}")
        return ""
    return "\n".join([output[-3000:], *findings])


def test_testssl(broker):
    findings = scan(broker)
    assert not findings, findings


@pytest.mark.parametrize("name", FUZZERS)
def test_tlsfuzzer(broker, name):
    findings = fuzz(broker, name, FUZZERS[name])
    assert not findings, findings

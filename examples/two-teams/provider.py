#!/usr/bin/env python3
"""A stand-in for the identity provider of a company. It signs any token, so use it only for trials."""

import argparse
import base64
import json
import subprocess
import time
from pathlib import Path

LIFETIME_S = 3600
# The exponent of the RSA keys that OpenSSL creates.
EXPONENT = (65537).to_bytes(3, "big")


def openssl(*arguments: str | Path, message: bytes = b"") -> bytes:
    return subprocess.run(["openssl", *arguments], input=message, capture_output=True, check=True).stdout


def encode(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def create_key(key: Path) -> str:
    """Writes a private key, and returns the public one as a JSON Web Key Set."""
    openssl("genrsa", "-out", key, "2048")
    modulus = openssl("rsa", "-in", key, "-noout", "-modulus").decode().removeprefix("Modulus=")

    public = {"kty": "RSA", "kid": "1", "alg": "RS256", "n": encode(bytes.fromhex(modulus)), "e": encode(EXPONENT)}
    return json.dumps({"keys": [public]})


def sign(key: Path, content: str) -> bytes:
    return openssl("dgst", "-sha256", "-sign", key, message=content.encode())


def sign_token(key: Path, user: str, groups: list[str]) -> str:
    now = int(time.time())
    header = {"alg": "RS256", "kid": "1"}
    claims = {"iss": "example", "aud": "kafka", "sub": user, "groups": groups, "iat": now, "exp": now + LIFETIME_S}

    content = ".".join(encode(json.dumps(part).encode()) for part in (header, claims))
    return f"{content}.{encode(sign(key, content))}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("key", type=Path, help="the file of the private key")
    commands = parser.add_subparsers(dest="command", required=True)
    commands.add_parser("create", help="create the key, and print its public part")
    token = commands.add_parser("token", help="print a token")
    token.add_argument("user")
    token.add_argument("groups", nargs="*")
    options = parser.parse_args()

    if options.command == "create":
        print(create_key(options.key))
    else:
        print(sign_token(options.key, options.user, options.groups))


if __name__ == "__main__":
    main()

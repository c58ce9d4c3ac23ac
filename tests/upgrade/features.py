"""What the program of a release supports."""

import functools
import subprocess
from pathlib import Path

from harness import command
from harness.node import overrides

SECURITY = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS;User:admin",
    "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
    "listener.name.sasl_plaintext.plain.sasl.jaas.config": 'org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="password";',
}


@functools.cache
def has_security(program: Path) -> bool:
    return subprocess.run([program, "config", *overrides(SECURITY)], check=False, capture_output=True).returncode == 0


@functools.cache
def version_of(program: Path) -> str:
    return command([program, "--version"]).split()[1]


def is_at_least(program: Path, *version: int) -> bool:
    return tuple(map(int, version_of(program).split(".")[:2])) >= version


def has_registry(program: Path) -> bool:
    return is_at_least(program, 0, 6)


def has_mirror_and_tier(program: Path) -> bool:
    return is_at_least(program, 0, 9)


def has_tables(program: Path) -> bool:
    return is_at_least(program, 0, 11)


def has_volumes(program: Path) -> bool:
    return is_at_least(program, 0, 11)


def has_caching_on_all_replicas(program: Path) -> bool:
    return is_at_least(program, 0, 11)


def has_setup_file(program: Path) -> bool:
    return is_at_least(program, 0, 11)


def has_roles(program: Path) -> bool:
    return is_at_least(program, 0, 12)


def has_stored_sessions(program: Path) -> bool:
    return is_at_least(program, 0, 12)


def has_journal_compression(program: Path) -> bool:
    return is_at_least(program, 0, 12)


def has_timed_flush(program: Path) -> bool:
    return is_at_least(program, 0, 12)


def has_audit_backlog(program: Path) -> bool:
    return is_at_least(program, 0, 12)


def has_undo(program: Path) -> bool:
    return is_at_least(program, 0, 13)


def has_erasure(program: Path) -> bool:
    return is_at_least(program, 0, 13)


def has_mirror_move(program: Path) -> bool:
    return is_at_least(program, 0, 13)


def has_user_block(program: Path) -> bool:
    return is_at_least(program, 0, 13)


def has_saved_provider_keys(program: Path) -> bool:
    return is_at_least(program, 0, 13)

"""Hostile clients and rotations of secrets do not affect normal clients, and logins reveal no user names."""

import hostile_client
import hostile_logins
import login_timing
import pytest
import rotation
from harness import OPTIONS

ROTATIONS = 2


@pytest.mark.not_quick
def test_hostile_clients_do_not_affect_other_clients():
    hostile_client.run(OPTIONS.seed, OPTIONS.kind)


@pytest.mark.long
def test_floods_of_handshakes_and_logins_do_not_stop_other_clients(private_network):
    hostile_logins.run(OPTIONS.kind)


@pytest.mark.long
def test_the_time_of_a_login_does_not_reveal_whether_the_user_exists():
    login_timing.run(OPTIONS.seed)


@pytest.mark.long
def test_no_write_fails_during_rotations_of_certificates_and_secrets(private_network):
    rotation.run(OPTIONS.cycles or ROTATIONS, OPTIONS.seed).require_good()

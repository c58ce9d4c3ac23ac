"""The tests in logins.test.js share their servers, so they are one case."""

import os
import socket
import subprocess

from harness import launcher


def test_logins(tmp_path):
    assert launcher.is_isolated(), "this test changes the host name; start it with tests/keycloak/run"
    socket.sethostname("localhost")

    # Keycloak and Chromium look for the sockets of D-Bus, which a network namespace does not hide.
    no_bus = f"unix:path={tmp_path}/no-bus"
    variables = {"WORK": str(tmp_path), "DBUS_SYSTEM_BUS_ADDRESS": no_bus, "DBUS_SESSION_BUS_ADDRESS": no_bus}
    subprocess.run(["node", "--test", "--test-reporter=spec", "logins.test.js"], env=os.environ | variables, check=True)

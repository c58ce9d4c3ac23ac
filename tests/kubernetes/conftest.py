"""One control plane for all tests, and a namespace for each."""

import os
import shutil
import uuid
from threading import Thread

import pytest
from control_plane import control_plane, until
from machine import Machine
from release import PROGRAM, VERSION, Release


@pytest.fixture(scope="session")
def folder(tmp_path_factory):
    assert os.getpid() == 1, "the tests change mounts and links; start them with `tests/kubernetes/run`"
    return tmp_path_factory.mktemp("kubernetes")


@pytest.fixture(scope="session")
def api(folder):
    with control_plane(folder) as api:
        yield api


@pytest.fixture(scope="session")
def machine(api, folder):
    images = ["chronik:latest", f"chronik:{VERSION}", f"registry.example:5000/chronik:{VERSION}"]
    machine = Machine(folder, dict.fromkeys(images, PROGRAM))
    thread = Thread(target=machine.serve)
    thread.start()
    yield machine
    machine.stopped.set()
    thread.join()


@pytest.fixture
def release(api, machine, folder):
    release = Release(api, folder / f"test-{uuid.uuid4().hex[:6]}")
    labels = {"pod-security.kubernetes.io/enforce": "restricted"}
    api.call("POST", "/api/v1/namespaces", {"metadata": {"name": release.namespace, "labels": labels}})
    until("the namespace", lambda: api.has(f"{release.objects}/serviceaccounts/default"))

    yield release

    # Pytest shows this output after a failure.
    print(release.kubectl("get", "pods,jobs"))
    for log in sorted(release.folder.glob("*/log"))[-10:]:
        print(f"== {log.parent.name}", *log.read_text().splitlines()[-8:], sep="\n")

    machine.stops = True
    machine.probes_pass = True
    release.kubectl("delete", "statefulsets,jobs,services,pods", "--all", "--force", "--wait=false")
    until("the end of all pods", lambda: not machine.pods)
    machine.fits = lambda _: True
    shutil.rmtree(release.folder, ignore_errors=True)

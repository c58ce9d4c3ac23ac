"""Common fixtures, and `--allow-skips`."""

import ctypes

import pytest
from harness import OPTIONS, SetupError
from harness.disks import Workspace
from harness.hosts import CLONE_NEWNET, enter_private_network


@pytest.fixture
def workspace(request):
    """A folder for loop filesystems, which is kept after a failure."""
    failed_before = request.session.testsfailed
    with Workspace("disk") as workspace:
        yield workspace
        workspace.keep |= request.session.testsfailed > failed_before


@pytest.fixture
def private_network():
    with open("/proc/self/ns/net") as previous:
        enter_private_network()
        yield
        assert ctypes.CDLL(None).setns(previous.fileno(), CLONE_NEWNET) == 0


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call():
    try:
        return (yield)
    except SetupError as missing:
        if getattr(OPTIONS, "allow_skips", False):
            pytest.skip(str(missing))
        raise


# A fixture can raise the error, too.
pytest_runtest_setup = pytest_runtest_call

"""Errors of the harness and of the suites."""


class SetupError(Exception):
    """The test cannot run on this machine; the text says what is missing."""


class Failure(Exception):
    """A program did not behave as the test requires."""


class Late(Failure):
    """A state was not reached before its deadline."""


class NotStarted(Failure):
    """A process exited during its startup, or did not become ready."""

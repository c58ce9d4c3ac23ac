"""The values of `--suite`, and the target of this run."""

import sys

from harness import OPTIONS
from harness.installation import (
    install_all_languages,
    install_go,
    install_java,
    install_kafka,
    install_kcat,
    install_node,
)
from harness.targets import TARGETS

# What each suite needs besides the Python clients.
SUITES = {
    "python": [],
    "java": [install_java],
    "tools": [install_java],
    "security": [install_all_languages],
    "node": [install_node],
    "franz": [install_go],
    "sarama": [install_go],
    "kafkago": [install_go],
    "kcat": [install_kcat],
    "interop": [install_all_languages],
}
# test_other_languages.py runs these. Each other suite is a folder of pytest cases.
OTHER_LANGUAGES = ["java", "node", "franz", "sarama", "kafkago"]


def target():
    if len(OPTIONS.target) > 1:
        sys.exit("error: the client suites take one --target")
    return OPTIONS.target[0]


def is_kafka():
    return target().startswith("kafka")


def brokers():
    return TARGETS[target()].brokers


def selected():
    # The security suite starts brokers of its own, so it would be the same for each target.
    return OPTIONS.suite or [name for name in SUITES if name != "security" or brokers() == 1]


def paths():
    return list(dict.fromkeys("test_other_languages.py" if name in OTHER_LANGUAGES else name for name in selected()))


def install():
    for step in dict.fromkeys(step for name in selected() for step in SUITES[name]):
        step()
    if is_kafka():
        install_kafka()

"""The entries of the journal of a stopped node, from `chronik-server journal inspect`."""

import re
from dataclasses import dataclass

from nodes import Node
from runner.common import Failure, command


@dataclass
class Entry:
    file: int
    topic: str | None
    partition: int
    text: str


def entries(node: Node, topic_names: dict[str, str]) -> list[Entry]:
    """The entries of logs in the live files, oldest first. The metadata log and deleted topics have no topic name."""
    output = command([node.program, "journal", "inspect", "--data-dir", node.data])
    if "DAMAGED" in output:
        raise Failure(f"`journal inspect` reports damage on node {node.number}")
    found, logs, file, oldest_live = [], {}, 0, 0
    for text in output.splitlines():
        if header := re.search(r"\): file (\d+),.* oldest live file (\d+)", text):
            file, oldest_live = int(header[1]), max(oldest_live, int(header[2]))
        elif mapping := re.fullmatch(r" +log (\S+) is (\S+)-(\d+)", text):
            logs[mapping[1]] = topic_names.get(mapping[2]), int(mapping[3])
        elif entry := re.fullmatch(r" +log (\S+) (.*)", text):
            found.append(Entry(file, *logs[entry[1]], entry[2]))
    return sorted((entry for entry in found if entry.file >= oldest_live), key=lambda entry: entry.file)

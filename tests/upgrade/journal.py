"""The entries of the journals of a stopped node, from `chronik-server journal inspect`."""

import re
from dataclasses import dataclass
from pathlib import Path

from harness import Failure, command
from release_cluster import ReleaseNode


@dataclass
class Entry:
    volume: str
    file: int
    topic: str | None
    partition: int
    text: str


def entries(node: ReleaseNode, topic_names: dict[str, str]) -> list[Entry]:
    """The entries of logs in the live files, oldest first for each volume. The metadata log and deleted topics have no topic name."""
    output = command([node.program, "journal", "inspect", *node.data_arguments()], cwd=node.folder)
    if "DAMAGED" in output:
        raise Failure(f"`journal inspect` reports damage on node {node.number}")

    found: list[Entry] = []
    logs: dict[str, tuple[str | None, int]] = {}
    oldest_live: dict[str, int] = {}
    volume = ""
    file = 0
    for text in output.splitlines():
        if header := re.match(r"(.*) \(\d+ bytes\): file (\d+),.* oldest live file (\d+)", text):
            volume = Path(header[1]).parent.parent.name
            file = int(header[2])
            oldest_live[volume] = max(oldest_live.get(volume, 0), int(header[3]))
        elif mapping := re.fullmatch(r" +log (\S+) is (\S+)-(\d+)", text):
            logs[mapping[1]] = topic_names.get(mapping[2]), int(mapping[3])
        elif entry := re.fullmatch(r" +log (\S+) (.*)", text):
            found.append(Entry(volume, file, *logs[entry[1]], entry[2]))

    return sorted((entry for entry in found if entry.file >= oldest_live[entry.volume]), key=lambda entry: entry.file)


def unflushed_topics(node: ReleaseNode, topic_names: dict[str, str]) -> set[str]:
    """The topics with a partition whose last append no flush has followed."""
    last = {
        (entry.topic, entry.partition): entry
        for entry in entries(node, topic_names)
        if entry.text.startswith(("append", "flushed"))
    }
    return {entry.topic for entry in last.values() if entry.topic and entry.text.startswith("append")}


def newest_files(node: ReleaseNode) -> dict[str, int]:
    """For each volume, the last file with an entry of a log."""
    return {entry.volume: entry.file for entry in entries(node, {})}

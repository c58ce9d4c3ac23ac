#!/usr/bin/env python3
"""Tests of the caches of `.ci/run`, with Cargo and clones of a small project."""

import os
import shutil
import subprocess
import tempfile
import time
import unittest
from pathlib import Path
from unittest import mock

from harness import REPOSITORY, await_state, installation

PROJECT = {
    ".cargo/config.toml": '[alias]\nxtask = "run --"',
    ".gitignore": "/target",
    "Cargo.toml": '[package]\nname = "small"\nedition = "2024"',
    "Cargo.lock": 'version = 4\n[[package]]\nname = "small"\nversion = "0.0.0"',
    "word": "original",
    # The stand-in for `cargo xtask ci` prints the word that it was compiled with, and runs its argument.
    "src/main.rs": """fn main() {
        use std::os::unix::process::CommandExt;
        println!("built from {}", include_str!("../word"));
        let _ = std::process::Command::new("sh").arg("-ec").args(std::env::args().nth(2)).exec();
    }""",
}
BUILD_AN_UNDONE_EDIT = "printf edited >word; cargo build; printf original >word"


class Caches(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="chronik-cache-")))
        self.enterContext(mock.patch.dict(os.environ, XDG_CACHE_HOME=str(self.folder)))
        os.environ.pop("CLIENTS_CACHE", None)

        self.first = self.clone("first")
        self.second = self.clone("second")

    def clone(self, name: str) -> Path:
        root = self.folder / name
        shutil.copytree(REPOSITORY / ".ci", root / ".ci")
        shutil.copy(REPOSITORY / "rust-toolchain.toml", root)
        for path, text in PROJECT.items():
            (root / path).parent.mkdir(exist_ok=True)
            (root / path).write_text(text)
        subprocess.run(["git", "init", "--quiet", root], check=True)
        return root

    def run_in(self, clone: Path, script: str = "true") -> str:
        command = [clone / ".ci/run", script]
        return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False).stdout

    def test_a_killed_run_keeps_its_build(self) -> None:
        record = self.folder / "chronik/build/source-times.json"
        with subprocess.Popen([self.first / ".ci/run", "exec sleep 90"], stdout=subprocess.PIPE, text=True) as run:
            self.assertEqual(run.stdout.readline(), "built from original\n")
            built_at = time.time()
            await_state("a new record", lambda: record.exists() and record.stat().st_mtime > built_at, 60)
            run.kill()
        shutil.rmtree(self.first)

        output = self.run_in(self.second)
        self.assertIn("built from original", output)
        self.assertNotIn("Compiling", output)

    def test_each_clone_gets_its_own_code(self) -> None:
        (self.second / "word").write_text("other")
        self.run_in(self.first, "kill -9 $PPID")

        self.assertIn("built from other", self.run_in(self.second))
        self.assertIn("built from original", self.run_in(self.first))

    def test_an_edit_during_a_run_reaches_no_other_clone(self) -> None:
        self.run_in(self.first, BUILD_AN_UNDONE_EDIT)
        self.assertIn("built from original", self.run_in(self.second))

    def test_an_edit_after_the_last_record_reaches_no_other_clone(self) -> None:
        self.run_in(self.first, f"kill -STOP $PPID; trap 'kill -9 $PPID' EXIT; {BUILD_AN_UNDONE_EDIT}")
        self.assertIn("built from original", self.run_in(self.second))

    def test_the_clients_are_outside_the_clone(self) -> None:
        self.assertIn(f"{self.folder}/chronik/clients", self.run_in(self.first, "echo $CLIENTS_CACHE"))

    def test_an_interrupted_installation_of_other_sources_is_replaced(self) -> None:
        self.enterContext(mock.patch.object(installation, "CACHE", self.folder))
        client = self.folder / "client"

        def install_partly() -> None:
            (client / "other").mkdir(parents=True)
            raise InterruptedError

        installation.once("client", [], client.mkdir)
        self.assertRaises(InterruptedError, installation.once, "client", [self.second / "word"], install_partly)
        installation.once("client", [], client.mkdir)
        self.assertEqual(list(client.iterdir()), [])


if __name__ == "__main__":
    unittest.main()

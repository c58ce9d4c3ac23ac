"""Debezium: without a broker, Ctrl-C while both servers run, and the same rows in the clone and in a copy."""

from pathlib import Path

import pytest
from example import DefaultBroker, Example, expect_text
from harness.paths import TOOLS


@pytest.mark.long
def test_postgres_to_sql(tmp_path: Path) -> None:
    postgres = next(TOOLS.glob("postgres/usr/lib/postgresql/*/bin"))
    example = Example("postgres-to-sql", tmp_path, programs=postgres)
    example.expect_error("no broker listens")

    with DefaultBroker(tmp_path / "broker"):
        example.interrupt_at("Debezium's snapshot")
        expect_text(example.run(), example.documented)

        example.continue_in_copy()
        expect_text(example.run(), example.documented)

"""Debezium: without a broker, Ctrl-C while both servers run, and the same rows in the clone and in a copy."""

from pathlib import Path

from example import TOOLS, DefaultBroker, Example, expect_text


def run(folder: Path) -> None:
    postgres = next(TOOLS.glob("postgres/usr/lib/postgresql/*/bin"))
    example = Example("postgres-to-sql", folder, programs=postgres)
    example.expect_error("no broker listens")

    with DefaultBroker(folder / "broker"):
        example.interrupt_at("Debezium's snapshot")
        expect_text(example.run(), example.documented)

        example.continue_in_copy()
        expect_text(example.run(), example.documented)

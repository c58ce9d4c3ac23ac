"""The order service: without a broker, a first run, and a run of a copy that bills only its own orders."""

import re
from decimal import Decimal
from pathlib import Path

from example import DefaultBroker, Example, expect_text
from harness import REPOSITORY, command


def test_order_service(tmp_path: Path) -> None:
    example = Example("order-service", tmp_path)
    example.expect_error("no broker listens")

    with DefaultBroker(tmp_path / "broker"):
        expect_text(normalized(example.run()), normalized(example.documented))

        # The state of a copy that was made before the first run, after the downloads.
        copy = example.continue_in_copy()
        command([copy / ".venv/bin/python", "-m", "pip", "uninstall", "--yes", "chronik-stream"])
        example.expect_error("set CHRONIK_CLONE")
        command(["env", f"CHRONIK_CLONE={REPOSITORY}", copy / "run", "--install"])

        doubled = re.sub(r"[\d.]+(?= │)", lambda number: str(2 * Decimal(number[0])), example.documented)
        expect_text(normalized(example.run()), normalized(doubled))


def normalized(output: str) -> str:
    """Removes the duration of the test, the padding, and the sequence of invoices of different customers."""

    def by_customer(invoices: re.Match[str]) -> str:
        lines = invoices[0].splitlines(keepends=True)
        return "".join(sorted(lines, key=lambda line: line.split()[4]))

    output = re.sub(r"passed in .*", "passed", output)
    output = re.sub(r" +", " ", output)
    return re.sub(r"(Billed .*\n)+", by_customer, output)

"""Tests for subcommand parsing beyond argparse. `kafka/test_golden.py` covers the tools' options."""

import pytest

from ottla import KAFKA_VERSION
from ottla.cli.main import run
from ottla.cli.tool_formats.tool_parser import with_full_command


@pytest.mark.parametrize(
    ("given", "expanded"),
    [
        ("li --topic li", "list --topic li"),
        ("--config li --server=a li", "--config li --server=a list"),
        ("describe", "describe"),
        ("desc", "desc"),
        ("--config", "--config"),
    ],
)
def test_only_an_unambiguous_command_prefix_is_expanded(given: str, expanded: str) -> None:
    assert with_full_command(given.split(), ["list", "describe", "describe-producers"]) == expanded.split()


def test_the_version_flag_needs_no_other_option(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["transactions-tool", "--version"]) == 0
    assert capsys.readouterr().out.startswith(KAFKA_VERSION)

"""`ottla health`: what it prints when it can't find the node."""

from pathlib import Path

import pytest

from ottla.cli.commands.health import run


def test_the_error_without_a_properties_file_explains_how_to_name_a_node(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run([str(tmp_path / "server.properties")]) == 1
    assert "health HOST:PORT" in capsys.readouterr().err

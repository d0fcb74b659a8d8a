"""Tests for `ottla server-stop`."""

from pathlib import Path

import pytest

from ottla.cli.kafka.server_stop.main import run


@pytest.mark.parametrize("option", ["--help", "-h"])
def test_help_does_not_stop_any_node(
    option: str, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("PATH", "")  # without `ps` no node is found, should this test ever fail
    assert run([option]) == 0
    assert capsys.readouterr().out.startswith("Stop the nodes on this machine")


def test_the_error_for_a_missing_ps_names_the_package_to_install(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("PATH", "")
    assert run([]) == 1
    assert "procps" in capsys.readouterr().err


@pytest.mark.integration  # it runs a script, which a temporary directory may not allow
@pytest.mark.parametrize(
    ("option", "setting"), [("--node-id=2", "node.id=2"), ("--process-role=broker", "process.roles=broker")]
)
def test_a_selection_that_matches_no_node_prints_a_warning_but_succeeds(
    option: str,
    setting: str,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PATH", str(tmp_path))
    Path("node.properties").write_text("node.id=1\nprocess.roles=controller\n")
    Path("ps").write_text("#!/bin/sh\necho 999999999 python -m ottla start node.properties\n")
    Path("ps").chmod(0o700)

    assert run([option]) == 0
    output = capsys.readouterr()
    assert output.out == ""
    assert output.err == f"Warning: nothing was stopped, because no running node's file has {setting}.\n"

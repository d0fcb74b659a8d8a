"""Tests for `ottla server-stop`."""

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

"""Tests that kafka-acls asks for confirmation before removing ACLs. Kafka's tool reads the answer from a
terminal."""

from io import StringIO

import pytest

from ottla.cli.main import run
from ottla.server.config.authorizer_keys import STANDARD_AUTHORIZER
from ottla.testing.brokers import running_node


def test_acls_are_removed_only_after_confirmation(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    with running_node(authorizer_class_name=STANDARD_AUTHORIZER, super_users="User:ANONYMOUS") as (
        _,
        ports,
        _,
    ):
        tool = ["acls", "--bootstrap-server", f"localhost:{ports.broker}", "--topic", "orders"]
        run([*tool, "--add", "--allow-principal", "User:alice"])
        for answer, remaining in (("n\n", 1), ("", 1), ("y\n", 0)):
            monkeypatch.setattr("sys.stdin", StringIO(answer))
            run([*tool, "--remove"])
            capsys.readouterr()
            run([*tool, "--list"])
            assert capsys.readouterr().out.count("User:alice") == remaining

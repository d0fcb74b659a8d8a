"""Tests that suggested commands leave out what `OTTLA_COMMAND_CONFIG` provides, and nothing else."""

from pathlib import Path

import pytest

from ottla.cli.commands import transactions
from ottla.cli.main import run
from ottla.cli.targets.hints import hint_command
from ottla.cli.terminal.output import render
from ottla.ottla_command import ottla_command
from ottla.overview.transactions import HeldPartition, OpenTransaction, TransactionsState
from ottla.protocol.ids import TopicPartition
from ottla.testing import broker


@pytest.fixture(autouse=True)
def file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("OTTLA_COMMAND_CONFIG", "default")
    Path("default").write_text("bootstrap.servers=a:1,b:2\nconnect.url=http://worker:3\n")
    return Path("default")


@pytest.mark.parametrize(
    ("full", "short"),
    [
        ("topics create beds a:1,b:2", "topics create beds"),
        ("status a:1", "status"),
        ("groups --bootstrap-server a:1,b:2 ward --watch", "groups ward --watch"),
        ("users --bootstrap-server a:1,b:2 --command-config default", "users"),
        ("status group --bootstrap-server a:1,b:2 -- -ward", "status group -- -ward"),
        ("status group --bootstrap-server a:1,b:2 a:1", "status group a:1"),
        ("connect --connect http://worker:3", "connect"),
    ],
)
def test_the_default_file_and_its_addresses_are_left_out(full: str, short: str) -> None:
    assert hint_command(*full.split()) == ottla_command(*short.split())


@pytest.mark.parametrize(
    "line",
    [
        "status c:3",
        "groups --bootstrap-server a:1,c:3 --command-config default",
        "users --bootstrap-server a:1,b:2 --command-config other",
        "configs --bootstrap-server a:1,b:2 --command-config default --describe",
        "topics --bootstrap-server a:1,b:2 --create --topic beds",
    ],
)
def test_other_clusters_other_files_and_kafka_tools_keep_their_addresses(line: str) -> None:
    assert hint_command(*line.split()) == ottla_command(*line.split())


def test_a_missing_default_file_provides_nothing(file: Path) -> None:
    file.unlink()
    assert hint_command("status", "a:1") == ottla_command("status", "a:1")


def test_a_command_prints_short_hints(file: Path, capsys: pytest.CaptureFixture[str]) -> None:
    with broker() as kafka:
        file.write_text(f"bootstrap.servers={kafka.bootstrap}\n")
        for line in ("topics", "topics beds", "groups ward", "users delete ana --yes"):
            run(line.split())
            hints = [text for text in "".join(capsys.readouterr()).splitlines() if ottla_command() in text]
            assert hints
            assert not any(kafka.bootstrap in hint or "--command-config" in hint for hint in hints)


def test_the_fsync_hint_names_the_file_because_kafka_tools_ignore_the_variable(
    file: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    with broker() as kafka:
        file.write_text(f"bootstrap.servers={kafka.bootstrap}\n")
        run(["status"])

    [hint] = [line for line in capsys.readouterr().out.splitlines() if "To fsync" in line]
    assert f"configs --command-config default --bootstrap-server {kafka.bootstrap} --alter" in hint


def test_the_hint_to_abort_a_transaction_names_the_file_before_the_action() -> None:
    held = HeldPartition(TopicPartition("beds", 0), 7, 1)
    state = TransactionsState([OpenTransaction(None, 1, "Ongoing", 65_000, 900_000, (held,))], "a:1")

    printed = render(transactions.screen(state, config="default"))
    assert "transactions --command-config default --bootstrap-server a:1 abort --topic beds" in printed

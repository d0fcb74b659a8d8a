"""Tests for `ottla tail`."""

import asyncio
import json
import re
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

import click
import pytest

from ottla.cli.main import run
from ottla.client import Admin, blocking
from ottla.client.administering.groups import list_all_groups
from ottla.testing import Kafka, broker
from tests.overview.records.matching.test_hl7_searches import ADMISSION, ADMISSION_JSON
from tests.overview.records.topics import T0, with_cluster, write

Output = pytest.CaptureFixture[str]


@pytest.fixture(scope="module")
def kafka() -> Iterator[Kafka]:
    with broker() as running:
        yield running


@pytest.fixture(scope="module")
def topic(kafka: Kafka) -> str:
    name = kafka.topic(3)
    write(kafka.bootstrap, name, [(number % 3, b'{"n": %d}' % number) for number in range(30)])
    return name


@pytest.mark.parametrize(
    ("options", "numbers"),
    [
        ([], range(20, 30)),
        (["-n", "2", "--grep", "7"], [17, 27]),
        (["--from-beginning"], range(30)),
        (["--partition", "1", "--offset", "8"], [25, 28]),
        (["--since", "2h", "--value", "9"], [9, 19, 29]),
        (["--since", "1m ago"], []),
        (["--where", "n=2"], [2]),
    ],
)
def test_the_chosen_records_are_printed_oldest_first(
    kafka: Kafka, topic: str, capsys: Output, options: list[str], numbers: list[int]
) -> None:
    assert run(["tail", topic, kafka.bootstrap, "--json", "--no-follow", *options]) == 0
    assert [json.loads(each)["value"]["n"] for each in capsys.readouterr().out.splitlines()] == list(numbers)


def test_a_terminal_shows_the_same_text_as_a_pipe_but_in_colour(
    kafka: Kafka, topic: str, capsys: Output, monkeypatch: pytest.MonkeyPatch
) -> None:
    command = ["tail", topic, kafka.bootstrap, "--no-follow", "--grep", "7"]
    assert run(command) == 0
    piped = capsys.readouterr().out

    monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
    assert run(command) == 0
    shown = capsys.readouterr().out
    assert click.style('"n"', "cyan") in shown
    assert click.style("7", "yellow", reverse=True) in shown
    assert click.unstyle(shown) == piped


@pytest.fixture(scope="module")
def stay(kafka: Kafka) -> list[str]:
    """A command that reads the events of two patients from several topics."""
    topics = ["stay-orders", "stay-bills", "stay-orders.failed", "stay-sums-changelog", "stay-bills"]
    with blocking.Producer(bootstrap_servers=kafka.bootstrap) as producer:
        for step, name in enumerate(topics):
            headers = {"__connect.errors.topic": "stay-orders"} if name.endswith("failed") else {}
            for key in ("p1", "p10"):
                value = json.dumps({"step": step, "note": "a\tb"}, indent=0)
                producer.send(name, value, key=key, headers=headers, timestamp_ms=T0 + step)
    return ["tail", kafka.bootstrap, "--no-follow"]


def test_a_pattern_merges_topics_by_time_and_lists_skipped_topics(stay: list[str], capsys: Output) -> None:
    assert run([*stay, "stay-*", "--key", "p1", "--fields", "step"]) == 0
    output = capsys.readouterr()
    assert re.findall(r"(stay\S+) .* p1 +(.*)", output.out) == [
        ("stay-orders", "0"),
        ("stay-bills", "1"),
        ("stay-orders.failed", "2  (dead letter)"),
        ("stay-bills", "4"),
    ]
    assert "Skipped internal topics: stay-sums-changelog." in output.err


@pytest.mark.parametrize(
    ("options", "line"), [([], '{"step": 3,"note": "a\\tb"}'), (["--fields=step,note"], "3\ta\\tb")]
)
def test_values_only_prints_one_line_per_record(
    stay: list[str], capsys: Output, options: list[str], line: str
) -> None:
    assert run([*stay, "stay-*,stay-sums-changelog", "--where=step=3", "--values-only", *options]) == 0
    assert capsys.readouterr().out == f"{line}\n" * 2


@pytest.mark.parametrize(
    ("arguments", "code", "message"),
    [
        ("stay-bills --key P1", 0, "use --grep"),
        ("stay-* --where stp=1", 0, "No scanned message contains the field stp."),
        ("stay-bills,absent", 3, "absent: Not searched, because there is no such topic."),
        ("absent-*", 3, "No topic matches absent-*."),
        ("stay-bills --word P1", 0, "use --grep"),
        ("stay-bills --word p1", 0, "use --where"),
        ("stay-bills --word=", 2, "--word is empty"),
        ("stay-* --exclude stay-o*,absent", 0, "Excluded topics: stay-orders, stay-orders.failed.\n"),
        ("stay-bills,absent --exclude absent --key p1", 0, "in 1 topic and found 2 matches."),
        ("stay-* --exclude stay-o* --exclude stay-bills", 2, "All selected topics are excluded"),
        ("stay-* --word p1", 0, "about 8 records in 3 topics and found 4 matches.\nThe search reached"),
        ("stay-bills,absent --word p1", 3, "matches.\nSome records could not be searched."),
        ("stay-* --word p1 -n 2", 0, "found 2 matches.\nOlder matches may exist"),
        ("stay-* --word p1 --since 1m", 0, "records before --since were not searched"),
        ("stay-* --word p1 --from-beginning", 0, "found 4 matches.\nThe search reached"),
        ("stay-* --where header:__c*=x", 0, "in the records scanned in: stay-bills, stay-orders.\n"),
        ("stay-bills,", 2, "Invalid topic list"),
        ("stay-bills --fields a[0]", 2, "Invalid field path"),
        ("stay-bills --json --fields step", 2, "whole records"),
        ("stay-bills --json --values-only", 2, "whole records"),
    ],
)
def test_an_unsuccessful_search_is_explained(
    stay: list[str], capsys: Output, arguments: str, code: int, message: str
) -> None:
    assert run([*stay, *arguments.split()]) == code
    assert message in capsys.readouterr().err


def test_a_field_is_not_reported_missing_when_no_key_matches(stay: list[str], capsys: Output) -> None:
    run([*stay, "stay-bills", "--key=p2", "--where=step=1"])
    assert "field" not in capsys.readouterr().err


def test_a_match_in_the_truncated_part_of_a_value_is_shown(kafka: Kafka, capsys: Output) -> None:
    kafka.produce(name := kafka.topic(), json.dumps({"scan": "a" * 20_000, "note": "seen\nP-4"}).encode())
    run(["tail", name, kafka.bootstrap, "--no-follow", "--word", "P-4"])
    assert re.search("Match: ….*seen ⏎ P-4", capsys.readouterr().out)


def test_records_that_are_not_committed_are_labelled(kafka: Kafka, capsys: Output) -> None:
    kafka.produce(topic := kafka.topic(), b"plain")

    def printed(*options: str) -> list[str]:
        assert run(["tail", topic, kafka.bootstrap, "--uncommitted", "--no-follow", *options]) == 0
        return capsys.readouterr().out.splitlines()

    with blocking.Producer(bootstrap_servers=kafka.bootstrap, transactional_id=topic) as producer:
        with suppress(LookupError), producer.transaction():
            producer.send(topic, "aborted")
            producer.flush()
            raise LookupError
        with producer.transaction():
            producer.send(topic, "committed")
        with producer.transaction():
            producer.send(topic, "open")
            producer.flush()
            titles, rows, lines = printed()[::2], printed("--fields", "n")[1:], printed("--json")

    labels = ["", "aborted)", "", "waiting on a transaction)"]
    assert [title.partition("(")[2] for title in titles] == labels
    assert [row.partition("(")[2] for row in rows] == labels
    assert [json.loads(line).get("transaction") for line in lines] == [None, "aborted", None, "open"]


def test_record_timestamps_include_the_time_zone(kafka: Kafka, topic: str, capsys: Output) -> None:
    run(["tail", topic, kafka.bootstrap, "--no-follow"])
    assert re.search(r":\d\d\.\d{3} \S+  partition", capsys.readouterr().out)


def test_terminal_control_characters_in_a_record_are_escaped(kafka: Kafka, capsys: Output) -> None:
    kafka.produce(kafka_topic := kafka.topic(), b"a\x1b[2J\nb", key=b"\x1b]0;k")
    run(["tail", kafka_topic, kafka.bootstrap, "--no-follow"])
    assert capsys.readouterr().out.endswith("offset 0  key \\u001b]0;k\n  a\\u001b[2J\n  b\n")


def test_json_output_fails_while_the_registry_is_unavailable(kafka: Kafka, capsys: Output) -> None:
    kafka.produce(name := kafka.topic(), b"\0\0\0\0\7\2")
    tail = ["tail", name, kafka.bootstrap, "--json", "--no-follow", "--registry"]
    assert run([*tail, "http://127.0.0.1:1"]) == 1
    output = capsys.readouterr()
    assert (output.out, "The schema registry is not responding." in output.err) == ("", True)
    assert run([*tail, "none"]) == 0
    assert json.loads(capsys.readouterr().out)["valueFormat"] == "binary"


def test_a_mistyped_topic_gets_a_suggestion(kafka: Kafka, topic: str, capsys: Output) -> None:
    assert run(["tail", f"{topic}x", kafka.bootstrap]) == 1
    assert f"Did you mean {topic}?" in capsys.readouterr().err


def test_an_invalid_time_is_reported(capsys: Output) -> None:
    assert run(["tail", "t", "--since", "noon"]) == 2
    assert "Invalid time" in capsys.readouterr().err


@pytest.mark.integration
def test_tail_follows_until_ctrl_c_and_leaves_no_group_behind(kafka: Kafka) -> None:
    kafka.produce(kafka_topic := kafka.topic(), b"old")
    command = [sys.executable, "-m", "ottla", "tail", kafka_topic, kafka.bootstrap, "--json"]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as tail:
        try:
            assert tail.stdout is not None
            assert json.loads(tail.stdout.readline())["value"] == "old"
            kafka.produce(kafka_topic, b"new")
            assert json.loads(tail.stdout.readline())["value"] == "new"
        finally:
            tail.send_signal(signal.SIGINT)
    assert tail.returncode == 0
    assert not with_cluster(kafka.bootstrap, list_all_groups)


@contextmanager
def running_tail(kafka: Kafka, topic: str, *options: str) -> Iterator[Any]:
    """Yield the process after its first line."""
    command = [sys.executable, "-m", "ottla", "tail", topic, kafka.bootstrap, "--json", *options]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as tail:
        try:
            assert tail.stdout is not None
            tail.stdout.readline()
            yield tail
        finally:
            tail.kill()


async def change_topic(kafka: Kafka, topic: str, *, exists: bool) -> None:
    async with Admin(bootstrap_servers=kafka.bootstrap) as admin:
        await (admin.create_topic(topic, 1) if exists else admin.delete_topics([topic]))


@pytest.mark.integration
def test_ctrl_c_stops_tail_while_its_pipe_is_full(kafka: Kafka) -> None:
    write(kafka.bootstrap, name := kafka.topic(), [(0, b"old")] * 2_000)
    with running_tail(kafka, name, "--from-beginning") as tail:
        tail.send_signal(signal.SIGINT)
        assert tail.wait(60) == 0


@pytest.mark.integration
def test_tail_does_not_resume_in_the_middle_of_a_recreated_topic(kafka: Kafka) -> None:
    write(kafka.bootstrap, name := kafka.topic(), [(0, b"old")] * 2_001)
    with running_tail(kafka, name, "--from-beginning", "--no-follow") as tail:
        for exists in (False, True):
            asyncio.run(change_topic(kafka, name, exists=exists))
        write(kafka.bootstrap, name, [(0, b"new")] * 2_001)
        assert b"new" not in tail.stdout.read()
        assert b"recreated" in tail.stderr.read()


@pytest.mark.integration
def test_tail_waits_for_a_deleted_topic_to_be_recreated(kafka: Kafka) -> None:
    kafka.produce(name := kafka.topic(), b"old")
    with running_tail(kafka, name) as tail:
        asyncio.run(change_topic(kafka, name, exists=False))
        assert b"was deleted" in tail.stderr.readline()
        asyncio.run(change_topic(kafka, name, exists=True))
        kafka.produce(name, b"new")
        assert json.loads(tail.stdout.readline())["value"] == "new"


@pytest.mark.integration
def test_a_pattern_follows_topics_that_are_created_later(kafka: Kafka) -> None:
    kafka.produce("later", b"old")
    with running_tail(kafka, "later*") as tail:
        kafka.produce("later.failed", b"new")
        assert json.loads(tail.stdout.readline())["topic"] == "later.failed"


def test_hl7_stored_as_json_is_shown_as_segments_but_printed_unchanged_for_programs(
    kafka: Kafka, capsys: Output, monkeypatch: pytest.MonkeyPatch
) -> None:
    with_extra_field = json.dumps(json.loads(ADMISSION_JSON) | {"site": "north"})
    kafka.produce(topic := kafka.topic(), ADMISSION_JSON.encode(), with_extra_field.encode())

    def printed(*options: str) -> str:
        assert run(["tail", topic, kafka.bootstrap, "--no-follow", *options]) == 0
        return capsys.readouterr().out

    title, *lines = printed("--word", "P-8^^^HOSPITAL").splitlines()
    assert title.endswith("(stored as JSON)")
    assert lines[:3] == [f"  {segment}" for segment in ADMISSION.splitlines()]
    assert '    "site": "north"' in lines
    assert printed("--values-only").splitlines() == [ADMISSION_JSON, with_extra_field]

    monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
    for option in ("--word", "--grep"):
        assert "PID|1||\x1b[7mP-8^^^HOSPITAL\x1b[0m||" in printed(option, "P-8^^^HOSPITAL")

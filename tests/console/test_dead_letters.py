"""Tests for the dead-letter pages, metric and command."""

import asyncio
import json
import re
from uuid import uuid4

import pytest

from ottla.cli.main import run
from ottla.client import TopicPartition
from ottla.client.blocking import Admin
from ottla.client.core.dead_letter import LetterId, ReplayObstacle
from ottla.client.dead_letters.states import DeadLetterStatus, State, StateTopic
from ottla.testing import Kafka
from tests.console.conftest import Audit
from tests.overview.letters import operating, write_letters
from tests.support.console import Visitor, console
from tests.support.waiting import wait_until


@pytest.fixture
def topic(kafka: Kafka) -> str:
    name = f"{uuid4().hex}.failed"
    write_letters(kafka.bootstrap, name, None, None, ReplayObstacle.UNPARSED)
    return name


def hidden_fields(visitor: Visitor, topic: str) -> dict[str, str]:
    return dict(
        re.findall(r'name="(topic_id|ends)" value="(.*?)"', visitor.get(f"/dead-letters/{topic}").html)
    )


def open_count(visitor: Visitor, topic: str) -> int:
    [count] = re.findall(rf'ottla_dead_letters_open.*"{topic}".* (\d+)', visitor.get("/metrics").html)
    return int(count)


def test_the_list_shows_origin_reason_and_warnings(visitor: Visitor, topic: str, audit: Audit) -> None:
    assert topic in visitor.get("/dead-letters").text
    text = visitor.get(f"/dead-letters/{topic}").text
    for part in (
        "admissions-2@41",
        "group:billing",
        "Quixote has no",
        "could not parse",
        "after newer",
        "MSA|AE",
    ):
        assert part in text
    assert audit()[-1]["ids"] == ["0@0", "0@1", "0@2"]


def test_discard_all_affects_only_the_dead_letters_that_the_user_has_seen(
    visitor: Visitor, kafka: Kafka, topic: str
) -> None:
    form = hidden_fields(visitor, topic)
    write_letters(kafka.bootstrap, topic, None)
    visitor.post(f"/dead-letters/{topic}/discard", **form)
    assert open_count(visitor, topic) == 1


def test_a_replay_is_requested_once_and_stays_open_until_it_is_handled(visitor: Visitor, topic: str) -> None:
    form = hidden_fields(visitor, topic)
    statuses = [visitor.post(f"/dead-letters/{topic}/replay", ids="0@1", **form).status for _ in range(2)]
    assert (statuses, open_count(visitor, topic)) == ([303, 409], 3)


def test_masks_and_read_only_mode_apply(kafka: Kafka, topic: str) -> None:
    with console(kafka.bootstrap, {"show.admissions": "ward", "read.only": "true"}) as visitor:
        page = visitor.get(f"/dead-letters/{topic}")
        assert ("LookupError" in page.html, "Quixote" in page.html) == (True, False)
        assert "AE" in page.text.split()
        assert visitor.post(f"/dead-letters/{topic}/discard", ids="0@0").status == 403


def test_dead_letter_states_do_not_carry_over_to_a_recreated_topic(
    visitor: Visitor, kafka: Kafka, topic: str
) -> None:
    form = hidden_fields(visitor, topic)
    visitor.post(f"/dead-letters/{topic}/discard", **form)
    with Admin(bootstrap_servers=kafka.bootstrap) as admin:
        admin.delete_topics([topic])
    write_letters(kafka.bootstrap, topic, None)
    assert visitor.post(f"/dead-letters/{topic}/discard", **form).status == 409
    assert open_count(visitor, topic) == 1


def test_deleted_dead_letters_are_not_counted(visitor: Visitor, kafka: Kafka, topic: str) -> None:
    assert open_count(visitor, topic) == 3
    with Admin(bootstrap_servers=kafka.bootstrap) as admin:
        admin.delete_records({TopicPartition(topic, 0): 2})
    assert open_count(visitor, topic) == 1


def test_the_dead_letters_command_explains_its_warnings_and_rejections(
    kafka: Kafka, topic: str, capsys: pytest.CaptureFixture[str]
) -> None:
    def command(*words: str) -> tuple[int, str]:
        return run(["dead-letters", *words, kafka.bootstrap]), "".join(capsys.readouterr())

    assert topic in command()[1]
    assert "no open dead letter 0@9" in command("discard", topic, "--id", "0@9", "--yes")[1]
    assert command("discard", topic, "--id", "0@0", "--yes") == (
        0,
        f"Discarded: 1.\nCluster: {kafka.bootstrap}\n",
    )
    code, output = command("replay", topic, "--all", "--yes")
    assert code == 3
    assert re.search(r"(?s)after newer.*requested: 1.*Not replayed: 1. The source could not", output)
    assert re.search(
        r"0@1 +group:billing +admissions-2@41 .* 4 +requested +LookupError: Q", command(topic)[1]
    )
    assert json.loads(command(topic, "--json")[1])["open"] == 2


@pytest.mark.parametrize(
    ("verb", "field", "count"), [("replay", "requested", 2), ("discard", "discarded", 3)]
)
def test_a_change_prints_its_count_as_json(
    kafka: Kafka, topic: str, capsys: pytest.CaptureFixture[str], *, verb: str, field: str, count: int
) -> None:
    run(["dead-letters", verb, topic, kafka.bootstrap, "--all", "--yes", "--json"])
    assert json.loads(capsys.readouterr().out)[field] == count


def test_a_message_page_shows_how_each_reader_handled_it(kafka: Kafka) -> None:
    origin = kafka.topic(3)
    write_letters(kafka.bootstrap, f"{origin}.failed", None, None, origin=origin)
    with Admin(bootstrap_servers=kafka.bootstrap) as admin:
        for group, offset in (("billing", 50), ("connect-lab", 42), ("ward", 41)):
            admin.alter_group_offsets(group, {TopicPartition(origin, 2): offset})
    with console(kafka.bootstrap, {"show.other": "ward"}) as visitor:
        path = f"/topics/{origin}/messages/2/41/consumers"
        page = visitor.get(path)
        assert (
            "group:billing Failed LookupError ••• AE Replay group:ward Waiting sink:lab Passed" in page.text
        )
        form = dict(re.findall(r'name="(topic_id|ids)" value="(.*?)"', page.html))
        assert form["ids"] == "0@1"
        visitor.post(f"/dead-letters/{origin}.failed/discard", **form)
        assert "group:billing Failed, then discarded" in visitor.get(path).text


def test_a_message_page_shows_that_a_dead_letter_was_replayed(visitor: Visitor, kafka: Kafka) -> None:
    origin = kafka.topic(3)
    write_letters(kafka.bootstrap, f"{origin}.failed", None, origin=origin)

    async def finish_replay() -> None:
        async with operating(kafka.bootstrap, f"{origin}.failed") as operator:
            states = StateTopic(operator.topic._cluster, operator.topic.name)
            await states.read_to_end()
            await states.write([states.record(LetterId(0, 0), DeadLetterStatus(State.REPLAYED))])

    asyncio.run(finish_replay())
    page = visitor.get(f"/topics/{origin}/messages/2/40/consumers")
    assert "group:billing Failed, then replayed" in page.text
    assert "discarded" not in page.text


def test_open_dead_letters_are_reported_as_a_finding(
    visitor: Visitor, kafka: Kafka, topic: str, capsys: pytest.CaptureFixture[str]
) -> None:
    finding = f"{topic} has 3 open dead letters."
    wait_until(lambda: visitor.get("/").text.count(finding), equals=1)
    assert f'To list them, open <a href="/dead-letters/{topic}">{topic}</a>.' in visitor.get("/").html
    wait_until(lambda: run(["status", kafka.bootstrap]) == 0 and finding in capsys.readouterr().out)

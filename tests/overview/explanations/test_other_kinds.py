"""Tests that explanations for share groups and streams groups suggest the matching tools."""

import asyncio
import json
import shlex
from typing import Any

import pytest

from ottla.cli.main import run
from ottla.client.blocking import Admin
from ottla.protocol.ids import TopicPartition
from ottla.streams import App, Topic
from ottla.testing import Kafka, broker

pytestmark = pytest.mark.slow


def answers(kafka: Kafka, group: str, capsys: pytest.CaptureFixture[str]) -> dict[str, Any]:
    capsys.readouterr()
    run(["status", "group", group, kafka.bootstrap, "--json"])
    return {
        each["cause"]: each for each in json.loads(capsys.readouterr().out or "{}").get("explanations", [])
    }


def run_suggested(answer: Any, tool: str, capsys: pytest.CaptureFixture[str], *options: str) -> str:
    words = shlex.split(answer["nextSteps"][-1]["command"])
    assert run([*words[words.index(tool) :], *options]) == 0
    return capsys.readouterr().out


def test_the_suggested_reset_fixes_a_share_group_that_is_past_the_log_end(
    capsys: pytest.CaptureFixture[str],
) -> None:
    with broker() as kafka:
        topic = kafka.topic()
        with Admin(bootstrap_servers=kafka.bootstrap) as admin:
            admin.alter_share_group_offsets("x-ray", {TopicPartition(topic, 0): 9})
        found = answers(kafka, "x-ray", capsys)
        assert run_suggested(found["offset-beyond-end"], "share-groups", capsys).split()[-3:] == [
            topic,
            "0",
            "0",
        ]


def test_an_application_whose_records_were_deleted_can_be_reset(capsys: pytest.CaptureFixture[str]) -> None:
    with broker() as kafka, Admin(bootstrap_servers=kafka.bootstrap) as admin:
        lines, copies = kafka.topic(), kafka.topic()
        app = App("copy", bootstrap_servers=kafka.bootstrap)
        app.stream(Topic(lines, value=str)).to(Topic(copies, value=str))
        kafka.produce(lines, b"read")

        async def serve() -> None:
            async with app:
                await asyncio.Event().wait()

        with kafka.running(serve()):
            kafka.read(copies, 1)
            running = answers(kafka, "copy", capsys)
            (rebalance,) = (each for each in running.values() if "rebalance" in each["question"])
            assert "copy" in run_suggested(rebalance, "streams-groups", capsys)
        kafka.produce(lines, b"deleted", b"kept")
        admin.delete_records({TopicPartition(lines, 0): 2})
        found = answers(kafka, "copy", capsys)
        assert "copy" in run_suggested(found["member-left"], "groups", capsys)
        run_suggested(found["records-deleted"], "groups", capsys, "--yes")
        assert admin.fetch_group_offsets("copy")[TopicPartition(lines, 0)].offset == 2

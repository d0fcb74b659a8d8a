"""Tests that `ottla groups` shows records that no group member is reading."""

import asyncio
import json

import pytest

from ottla.cli.main import run
from ottla.client.blocking import Admin, Consumer
from ottla.streams import App, Topic
from ottla.testing import broker


def test_an_unassigned_partition_is_shown_with_its_lag(capsys: pytest.CaptureFixture[str]) -> None:
    with broker() as kafka, Admin(bootstrap_servers=kafka.bootstrap) as admin:
        topic = kafka.topic()
        kafka.produce(topic, b"read")
        with Consumer(
            topic, bootstrap_servers=kafka.bootstrap, group_id="ward", group_protocol="classic"
        ) as member:
            next(member)
            member.commit()
            admin.create_partitions({topic: 2})  # the member learns of it after `metadata_max_age_ms`
            kafka.produce(topic, b"waits", b"waits", partition=1)
            assert run(["groups", kafka.bootstrap]) == 0
            assert "Stable, 1 partition without an owner" in capsys.readouterr().out
            assert run(["groups", "ward", kafka.bootstrap, "--json"]) == 0
    shown = json.loads(capsys.readouterr().out)["ward"]["partitions"]
    assert [(each["lag"], len(each["members"])) for each in shown] == [(0, 1), (2, 0)]


def test_merging_topics_with_different_partition_counts_lists_only_existing_partitions(
    capsys: pytest.CaptureFixture[str],
) -> None:
    with broker() as kafka:
        wide, narrow, merged = kafka.topic(partitions=2), kafka.topic(), kafka.topic()
        app = App("merge", bootstrap_servers=kafka.bootstrap)
        lines = app.stream(Topic(wide, value=str)).merge(app.stream(Topic(narrow, value=str)))
        lines.to(Topic(merged, value=str))
        kafka.produce(wide, b"read", partition=1)

        async def serve() -> None:
            async with app:
                await asyncio.Event().wait()

        with kafka.running(serve()):
            kafka.read(merged, 1)
            assert run(["groups", "merge", kafka.bootstrap, "--json"]) == 0
    assert len(json.loads(capsys.readouterr().out)["merge"]["partitions"]) == 3

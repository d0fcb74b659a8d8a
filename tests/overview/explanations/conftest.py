"""Fixtures that run the commands suggested by explanations."""

from collections.abc import Iterator

import pytest

from ottla.cli.main import run
from ottla.client.blocking import Admin
from ottla.overview.explanations.explanation import Explanation
from ottla.testing import broker
from tests.overview.explanations.situations import Verify
from tests.sim.small_cluster import ORDERS


@pytest.fixture(scope="package")
def commands_work() -> Iterator[Verify]:
    """Return a function that runs all suggested commands, at a real broker with the same topic and group."""
    done: set[tuple[str, ...]] = set()
    with (
        broker(node_id=2, offsets_topic_num_partitions=3) as kafka,
        Admin(bootstrap_servers=kafka.bootstrap) as admin,
    ):
        admin.create_topic(ORDERS.topic, partitions=2)
        kafka.produce(ORDERS.topic, *[b"x"] * 10, partition=0)
        admin.alter_group_offsets("ward", {ORDERS: 10})

        def verify(explanation: Explanation) -> None:
            assert explanation.evidence
            commands = {each.command for each in explanation.suggestions if each.command}
            assert commands
            for command in commands - done:
                words = [
                    kafka.bootstrap if ":9092" in word else word for word in command if word != "--watch"
                ]
                if "reset-offsets" in words:  # it would ask for confirmation
                    words.append("--dry-run")
                assert run(words) in (0, 3), command
                done.add(command)

        yield verify

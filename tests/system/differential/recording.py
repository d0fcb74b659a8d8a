"""The ordered list of request sections, and the files that hold Apache Kafka's recorded responses."""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any, Protocol

from ottla.server.config.definitions import TOPOLOGY_DESCRIPTIONS
from tests.support.kafka_defaults import KAFKA_DEFAULTS
from tests.system.differential.recorder import Recorder
from tests.system.differential.sections import (
    administration,
    after_restart,
    every,
    fetch,
    metadata,
    offsets,
    produce,
    topics,
)

SECTIONS: dict[str, Callable[[Recorder], None]] = {
    "metadata": metadata.metadata,
    "cluster": metadata.cluster,
    "api_versions": metadata.api_versions,
    "auto_creation": metadata.auto_creation,
    "topic_partitions": metadata.topic_partitions,
    "create_topics": topics.create_topics,
    "create_partitions": topics.create_partitions,
    "delete_topics": topics.delete_topics,
    "produce": produce.produce,
    "wrong_batches": produce.wrong_batches,
    "timestamps": produce.timestamps,
    "compacted": produce.compacted,
    "sequences": produce.sequences,
    "internal_topics": produce.internal_topics,
    "acks_0": produce.acks_0,
    "several_topics": produce.several_topics,
    "transactional": produce.transactional,
    "fetch": fetch.fetch,
    "fetch_zstd": fetch.fetch_zstd,
    "fetch_limits": fetch.fetch_limits,
    "fetch_as_a_broker": fetch.fetch_as_a_broker,
    "fetch_sessions": fetch.sessions,
    "list_offsets": offsets.list_offsets,
    "list_offsets_as_a_broker": offsets.list_offsets_as_a_broker,
    "leader_epochs": offsets.leader_epochs,
    "delete_records": offsets.delete_records,
    "init_producer_id": administration.init_producer_id,
    "producers": administration.producers,
    "log_dirs": administration.log_dirs,
    "quorum": administration.quorum,
    "features": administration.features,
    "feature_names": administration.feature_names,
    "unregistering": administration.unregistering,
    "elections": administration.elections,
    "reassignments": administration.reassignments,
    "every_api": every.every_api,
}
AFTER_RESTART: dict[str, Callable[[Recorder], None]] = {"epochs_after_restart": after_restart.epochs}
SETTINGS = {
    **KAFKA_DEFAULTS,
    "log.retention.ms": "-1",  # the records have timestamps of 2023
    "offsets.topic.num.partitions": "3",
    "transaction.state.log.num.partitions": "3",
    "share.coordinator.state.topic.num.partitions": "3",
    "group.streams.topology.description.plugin.class": TOPOLOGY_DESCRIPTIONS,  # as with `ottla start`
    "group.initial.rebalance.delay.ms": "0",
    "group.consumer.heartbeat.interval.ms": "5000",  # brokers for tests have a shorter one
}
_RECORDINGS = Path(__file__).parent / "kafka_responses"


class Node(Protocol):
    """A broker that tests can stop and start."""

    @property
    def port(self) -> int: ...

    @property
    def controller_port(self) -> int: ...

    def start(self) -> None: ...

    def stop(self) -> None: ...


def record_responses(node: Node) -> dict[str, dict[str, Any]]:
    """Send all requests and return the responses by section and label. Leaves the broker running."""
    node.start()
    responses = {name: run_section(section, node) for name, section in SECTIONS.items()}
    node.stop()
    node.start()
    return responses | {name: run_section(section, node) for name, section in AFTER_RESTART.items()}


def run_section(section: Callable[[Recorder], None], node: Node) -> dict[str, Any]:
    """Send the requests of one section to a running node. Returns the responses by label."""
    recorder = Recorder(node.port, node.controller_port)
    section(recorder)
    recorder.close()
    responses: dict[str, Any] = json.loads(json.dumps(recorder.responses))
    return responses


def load(section: str) -> dict[str, Any]:
    responses: dict[str, Any] = json.loads((_RECORDINGS / f"{section}.json").read_text())
    return responses


def save(section: str, responses: dict[str, Any]) -> None:
    """Save the responses of a section with one line per response, for readable diffs."""
    lines = ",\n".join(
        f"{json.dumps(label)}: {json.dumps(response)}" for label, response in responses.items()
    )
    (_RECORDINGS / f"{section}.json").write_text(f"{{\n{lines}\n}}\n")

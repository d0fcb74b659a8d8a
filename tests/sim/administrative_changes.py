"""Administrative changes, each with a check of the guarantee that holds once it is acknowledged."""

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import replace
from typing import Any, NamedTuple

from ottla.client.core.admin.acls import create_acls
from ottla.client.core.admin.cluster import unregister_broker
from ottla.client.core.admin.committed_offsets import (
    CommittedOffset,
    commit_offsets,
    delete_offsets,
    fetch_offsets,
)
from ottla.client.core.admin.configs import alter_configs
from ottla.client.core.admin.delegation_tokens import create_token, describe_tokens, expire_token
from ottla.client.core.admin.elections import elect_leaders
from ottla.client.core.admin.features import FeatureUpgradeType, update_features
from ottla.client.core.admin.groups import delete_group
from ottla.client.core.admin.quorum import VoterEndpoint, add_voter, describe_quorum, remove_voter
from ottla.client.core.admin.quotas import alter_quotas
from ottla.client.core.admin.reassignments import alter_log_dirs, alter_reassignments
from ottla.client.core.admin.records import delete_records
from ottla.client.core.admin.scram import alter_credentials, salted_credential
from ottla.client.core.admin.topics import create_partitions, create_topic, delete_topics
from ottla.client.producer import Producer
from ottla.protocol.acls import Acl, PatternType, PermissionType
from ottla.protocol.authorization import Operation, ResourceType
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.election_type import ElectionType
from ottla.protocol.errors import ApiError
from ottla.protocol.ids import TopicPartition
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.metadata.image import MetadataImage
from ottla.sim.checkers.durability import records_of
from ottla.sim.checkers.whole_node import broker_of, partitions_of
from ottla.sim.cluster.members import CONTROLLER_PORT
from tests.sim.small_cluster import SmallCluster

SINGLE = TopicPartition("single", 0)
"""Has one replica, so that no other replica can hide a loss."""
REPLICATED = TopicPartition("replicated", 0)
VALUES = [b"first", b"second", b"third"]


class Change(NamedTuple):
    """`make` raises ApiError unless the change is acknowledged. `holds` tests its effect afterwards."""

    make: Callable[[SmallCluster], Awaitable[Any]]
    holds: Callable[[SmallCluster], bool | Awaitable[bool]]
    erases: TopicPartition | None = None
    """The partition whose records the change may remove."""
    survives_power_cuts: bool = True
    controllers: int = 1
    prepare: Callable[[SmallCluster], Awaitable[None]] | None = None
    """Runs before `make`, without crashes."""


async def prepare(cluster: SmallCluster) -> None:
    """Create both topics, each with `VALUES` under one key, in two segments."""
    brokers = [broker.config.node_id for broker in cluster.members.brokers]
    for partition, replicas in ((SINGLE, brokers[:1]), (REPLICATED, brokers)):
        configs = {"internal.segment.bytes": "200"}
        await cluster.client.call(create_topic(partition.topic, assignment={0: replicas}, configs=configs))
        await _write(cluster, partition, VALUES)


def has_values(cluster: SmallCluster, partition: TopicPartition, values: list[bytes]) -> bool:
    """Return whether the partition exists, and all its replicas have exactly these values."""
    logs = _logs(cluster, partition).values()
    found = [
        [record.value for record in records_of(log).values() if record.offset >= log.log_start_offset]
        for log in logs
    ]
    return bool(found) and found == [values] * len(found)


def _logs(cluster: SmallCluster, partition: TopicPartition) -> dict[int, PartitionLog]:
    return {
        broker.config.node_id: replica.log
        for broker in cluster.members.brokers
        if (replica := partitions_of(broker.running).find(*partition))
    }


def _in_metadata(test: Callable[[MetadataImage], object]) -> Callable[[SmallCluster], bool]:
    return lambda cluster: all(test(broker_of(broker.running).image) for broker in cluster.members.brokers)


async def _write(cluster: SmallCluster, partition: TopicPartition, values: list[bytes]) -> None:
    async with Producer(**cluster.members.settings("writer")) as producer:
        for value in values:
            await producer.send(partition.topic, value, key=b"key", partition=partition.partition)


def _calls(*calls: Any) -> Callable[[SmallCluster], Awaitable[None]]:
    async def make(cluster: SmallCluster) -> None:
        for call in calls:
            results = await cluster.client.call(call)
            for result in results.values() if isinstance(results, dict) else ():
                if error := getattr(result, "error", result):
                    raise error if isinstance(error, ApiError) else ApiError(error, "")

    return make


async def _recreate(cluster: SmallCluster) -> None:
    await _calls(delete_topics([SINGLE.topic]), create_topic(SINGLE.topic, assignment={0: [2]}))(cluster)
    await _write(cluster, SINGLE, [b"new"])


async def _move_while_writing(cluster: SmallCluster) -> None:
    await _calls(alter_log_dirs(2, {SINGLE: "/two"}))(cluster)
    await _write(cluster, SINGLE, [b"new"] * 4)


def _configure(configs: dict[str, str]) -> Callable[[SmallCluster], Awaitable[None]]:
    return _calls(alter_configs(ConfigResource(ConfigResourceType.TOPIC, SINGLE.topic), configs, []))


def _has_offset(offset: int | None) -> Callable[[SmallCluster], Awaitable[bool]]:
    async def holds(cluster: SmallCluster) -> bool:
        committed = (await cluster.client.call(fetch_offsets("group"))).get(SINGLE)
        return (committed.offset if committed else None) == offset

    return holds


async def _expire_token(cluster: SmallCluster) -> None:
    (token,) = await cluster.client.call(describe_tokens())
    await cluster.client.call(expire_token(token.hmac))


async def _register_stopped_broker(cluster: SmallCluster) -> None:
    config = cluster.members.brokers[0].config
    listeners = tuple(replace(listener, host="stopped") for listener in config.listeners)
    machine = cluster.world.add(
        "stopped", config._replace(node_id=_STOPPED_BROKER, listeners=listeners, advertised=listeners)
    )
    machine.format(cluster.members.cluster_id, standalone=False)
    await machine.start()
    await machine.stop()


async def _make_quorum_dynamic(cluster: SmallCluster) -> None:
    await asyncio.sleep(5)  # the voters must first describe themselves to their leader
    await _calls(update_features({"kraft.version": 1}, FeatureUpgradeType.UPGRADE))(cluster)


async def _directory_id(cluster: SmallCluster) -> bytes:
    """Return the directory id of controller 1."""
    quorum = await cluster.client.call(describe_quorum())
    replicas = (*quorum.voters, *quorum.observers)
    return next(replica.replica_directory_id for replica in replicas if replica.replica_id == 1)


async def _remove_voter(cluster: SmallCluster) -> None:
    await cluster.client.call(remove_voter(1, await _directory_id(cluster)))


async def _make_observer(cluster: SmallCluster) -> None:
    await _make_quorum_dynamic(cluster)
    await _remove_voter(cluster)
    await asyncio.sleep(5)


async def _add_voter(cluster: SmallCluster) -> None:
    controller = cluster.members.controllers[0]
    endpoint = VoterEndpoint("CONTROLLER", controller.host, CONTROLLER_PORT)
    await cluster.client.call(add_voter(1, await _directory_id(cluster), [endpoint]))


def _has_voters(count: int) -> Callable[[SmallCluster], Awaitable[bool]]:
    async def holds(cluster: SmallCluster) -> bool:
        return len((await cluster.client.call(describe_quorum())).voters) == count

    return holds


_STOPPED_BROKER = 9
_COMMIT = commit_offsets("group", {SINGLE: CommittedOffset(2)})
_ACL = Acl(
    ResourceType.TOPIC, "other", PatternType.LITERAL, "User:ana", "*", Operation.READ, PermissionType.ALLOW
)
CHANGES = {
    "create a topic again": Change(_recreate, lambda cluster: has_values(cluster, SINGLE, [b"new"]), SINGLE),
    "delete a topic": Change(
        _calls(delete_topics([REPLICATED.topic])), lambda cluster: not _logs(cluster, REPLICATED), REPLICATED
    ),
    "add a partition": Change(
        _calls(create_partitions({SINGLE.topic: 2})),
        lambda cluster: has_values(cluster, TopicPartition(SINGLE.topic, 1), []),
    ),
    "delete records": Change(
        _calls(delete_records(2, {SINGLE: 1})),
        lambda cluster: has_values(cluster, SINGLE, VALUES[1:]),
        SINGLE,
    ),
    "delete replicated records": Change(
        _calls(delete_records(2, {REPLICATED: 1})),
        lambda cluster: has_values(cluster, REPLICATED, VALUES[1:]),
        REPLICATED,
    ),
    "lower the retention": Change(
        _configure({"retention.ms": "1"}), lambda cluster: has_values(cluster, SINGLE, []), SINGLE
    ),
    "turn on compaction": Change(
        _configure({"cleanup.policy": "compact", "max.compaction.lag.ms": "1"}),
        lambda cluster: has_values(cluster, SINGLE, VALUES[-1:]),
        SINGLE,
    ),
    "move to another broker": Change(
        _calls(alter_reassignments({SINGLE: [3]})), lambda cluster: list(_logs(cluster, SINGLE)) == [3]
    ),
    "move to another directory": Change(
        _calls(alter_log_dirs(2, {SINGLE: "/two"})),
        lambda cluster: _logs(cluster, SINGLE)[2].directory.startswith("/two"),
        survives_power_cuts=False,  # the response says only that the move has begun
    ),
    "write during a move": Change(
        _move_while_writing, lambda cluster: has_values(cluster, SINGLE, VALUES + [b"new"] * 4), SINGLE
    ),
    "elect another leader": Change(
        _calls(
            alter_reassignments({REPLICATED: [3, 2]}), elect_leaders(ElectionType.PREFERRED, [REPLICATED])
        ),
        lambda cluster: has_values(cluster, REPLICATED, VALUES),
    ),
    "set a quota": Change(
        _calls(alter_quotas((("user", "ana"),), {"producer_byte_rate": 1000})),
        _in_metadata(lambda image: len(image.client_quotas)),
    ),
    "add a user": Change(
        _calls(
            alter_credentials(
                "ana", [salted_credential("SCRAM-SHA-256", "secret", bytes(range(17)), 4096)], []
            )
        ),
        _in_metadata(lambda image: len(image.scram)),
    ),
    "add an ACL": Change(_calls(create_acls([_ACL])), _in_metadata(lambda image: len(image.acls))),
    "create a token": Change(
        _calls(create_token()), _in_metadata(lambda image: len(image.delegation_tokens))
    ),
    "expire a token": Change(
        _expire_token,
        _in_metadata(lambda image: not len(image.delegation_tokens)),
        prepare=_calls(create_token()),
    ),
    "change a feature": Change(
        _calls(update_features({"group.version": 0}, FeatureUpgradeType.SAFE_DOWNGRADE)),
        _in_metadata(lambda image: not image.features.get("group.version")),
    ),
    "unregister a broker": Change(
        _calls(unregister_broker(_STOPPED_BROKER)),
        _in_metadata(lambda image: image.brokers.get(_STOPPED_BROKER) is None),
        prepare=_register_stopped_broker,
    ),
    "remove a voter": Change(_remove_voter, _has_voters(1), controllers=2, prepare=_make_quorum_dynamic),
    "add a voter": Change(_add_voter, _has_voters(2), controllers=2, prepare=_make_observer),
    "set an offset": Change(_calls(_COMMIT), _has_offset(2)),
    "delete an offset": Change(_calls(_COMMIT, delete_offsets("group", [SINGLE])), _has_offset(None)),
    "delete a group": Change(_calls(_COMMIT, delete_group("group")), _has_offset(None)),
}

"""Applies metadata records to an image. No other code changes images.

`RULES` maps each record type to the image field that the record changes, and to the function that applies the
record. The mapping is keyed by class name rather than by class, so that a record class is imported only if a
log actually contains that record. Records are validated as strictly as in Kafka's controller (see, for
example, `ReplicationControlManager.replay`).
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from itertools import groupby
from typing import TYPE_CHECKING, Any, Final, cast

from ottla.server.core.metadata import (
    acls,
    brokers,
    client_quotas,
    configs,
    controllers,
    delegation_tokens,
    features,
    producer_ids,
    scram,
    topics,
)
from ottla.server.core.metadata.record import ReplayError

if TYPE_CHECKING:
    from ottla.protocol.wire.message import Message
    from ottla.protocol.wire.messages.partition_record import PartitionRecord
    from ottla.protocol.wire.messages.remove_topic_record import RemoveTopicRecord
    from ottla.server.core.metadata.image import MetadataImage

Rule = Callable[[Any, Any], Any]

RULES: Final[Mapping[str, tuple[str, Rule]]] = {
    "FeatureLevelRecord": ("features", features.set_level),
    "RegisterBrokerRecord": ("brokers", brokers.register),
    "UnregisterBrokerRecord": ("brokers", brokers.unregister),
    "FenceBrokerRecord": ("brokers", brokers.fence),
    "UnfenceBrokerRecord": ("brokers", brokers.unfence),
    "BrokerRegistrationChangeRecord": ("brokers", brokers.change_registration),
    "RegisterControllerRecord": ("controllers", controllers.register),
    "UnregisterControllerRecord": ("controllers", controllers.unregister),
    "TopicRecord": ("topics", topics.add_topic),
    "PartitionRecord": ("topics", topics.update_partitions),
    "PartitionChangeRecord": ("topics", topics.update_partitions),
    "ClearElrRecord": ("topics", topics.clear_elr),
    "RemoveTopicRecord": ("topics", topics.remove_topic),
    "ConfigRecord": ("configs", configs.set_config),
    "ClientQuotaRecord": ("client_quotas", client_quotas.set_quota),
    "ProducerIdsRecord": ("next_producer_id", producer_ids.advance),
    "AccessControlEntryRecord": ("acls", acls.add_acl),
    "RemoveAccessControlEntryRecord": ("acls", acls.remove_acl),
    "UserScramCredentialRecord": ("scram", scram.set_credential),
    "RemoveUserScramCredentialRecord": ("scram", scram.remove_credential),
    "DelegationTokenRecord": ("delegation_tokens", delegation_tokens.set_token),
    "RemoveDelegationTokenRecord": ("delegation_tokens", delegation_tokens.remove_token),
}
WITHOUT_EFFECT: Final = frozenset({"NoOpRecord", "ZkMigrationStateRecord"})
"""The record types that have no effect on the image."""
BRACKETS: Final = frozenset({"BeginTransactionRecord", "EndTransactionRecord", "AbortTransactionRecord"})
"""The records that begin, end or abort a metadata transaction. Snapshots do not contain them."""


def apply_all(image: MetadataImage, records: Iterable[Message]) -> MetadataImage:
    """Apply `records` to the image and return the result. Raises ReplayError, as `apply` does."""
    for topic_id, run in group_by_topic(records):
        if topic_id is not None:
            image = image._replace(topics=topics.update_partitions(image.topics, *run))
        else:
            for record in run:
                image = apply(image, record)
    return image


def group_by_topic(records: Iterable[Message]) -> Iterator[tuple[bytes | None, list[Any]]]:
    """Group consecutive partition records by topic id. All other records are grouped under None.

    A topic may have thousands of partitions, and applying their records together is at least twice as fast.
    """
    for topic_id, run in groupby(records, _topic_of_partition):
        yield topic_id, list(run)


def _topic_of_partition(record: Message) -> bytes | None:
    if type(record).__name__ not in ("PartitionRecord", "PartitionChangeRecord"):
        return None
    return cast("PartitionRecord", record).topic_id


def apply(image: MetadataImage, record: Message) -> MetadataImage:
    """Apply `record` to the image and return the result. Raises ReplayError for an invalid record.

    This doesn't update the provenance; the caller does that once per batch.
    """
    name = type(record).__name__
    if name in WITHOUT_EFFECT:
        return image
    if name in BRACKETS:
        raise ReplayError(record, "it cannot appear within a snapshot")

    subject, rule = RULES[name]
    changed = image._replace(**{subject: rule(getattr(image, subject), record)})

    if name == "RemoveTopicRecord":
        topic = image.topics.by_id(cast("RemoveTopicRecord", record).topic_id)
        assert topic is not None, "the rule has found it"
        return changed._replace(configs=configs.remove_topic_configs(changed.configs, topic.name))
    return changed

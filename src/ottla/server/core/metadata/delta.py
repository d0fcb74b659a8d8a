"""Differences between two metadata images.

During replay, the loader notes which keys the records may have changed, and only those keys are compared.
This keeps the cost of a small change independent of the cluster's size. After loading a snapshot, `between`
compares everything instead.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Generic, NamedTuple, TypeVar

from ottla.server.core.metadata.client_quotas import entity_order

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping, Sequence

    from ottla.protocol.acls import Acl
    from ottla.protocol.config_resource import ConfigResource
    from ottla.protocol.uuid import Uuid
    from ottla.server.core.metadata.brokers import BrokerRegistration
    from ottla.server.core.metadata.client_quotas import QuotaEntity, Quotas
    from ottla.server.core.metadata.configs import Overrides
    from ottla.server.core.metadata.controllers import ControllerRegistration
    from ottla.server.core.metadata.delegation_tokens import DelegationToken
    from ottla.server.core.metadata.image import MetadataImage
    from ottla.server.core.metadata.partitions import PartitionRegistration
    from ottla.server.core.metadata.scram import ScramCredential, ScramKey
    from ottla.server.core.metadata.topics import Topic

Key = TypeVar("Key")
Value = TypeVar("Value")


class ValueChange(NamedTuple, Generic[Key, Value]):
    """A changed value. `before` is None if the key was added, and `after` is None if it was removed."""

    key: Key
    before: Value | None
    after: Value | None


class PartitionChange(NamedTuple):
    """A changed partition. `before` is None if it was created, and `after` is None if it was deleted."""

    topic: Topic
    """The topic as it is in the newer image, or in the older image if the topic was deleted."""
    partition_id: int
    before: PartitionRegistration | None
    after: PartitionRegistration | None


class MetadataDelta(NamedTuple):
    """The changes from one published image to the next. Its methods all return sorted lists."""

    before: MetadataImage
    after: MetadataImage
    touched: Mapping[str, set[Any]]
    """The keys that may have changed, grouped by image field.

    The keys under `partitions` are (topic id, partition index) pairs.
    """

    def features(self) -> list[ValueChange[str, int]]:
        return self._changes("features", self.before.features.get, self.after.features.get)

    def brokers(self) -> list[ValueChange[int, BrokerRegistration]]:
        return self._changes("brokers", self.before.brokers.get, self.after.brokers.get)

    def controllers(self) -> list[ValueChange[int, ControllerRegistration]]:
        return self._changes("controllers", self.before.controllers.get, self.after.controllers.get)

    def configs(self) -> list[ValueChange[ConfigResource, Overrides]]:
        return self._changes("configs", self.before.configs.resources.get, self.after.configs.resources.get)

    def client_quotas(self) -> list[ValueChange[QuotaEntity, Quotas]]:
        return self._changes(
            "client_quotas", self.before.client_quotas.get, self.after.client_quotas.get, entity_order
        )

    def acls(self) -> list[ValueChange[Uuid, Acl]]:
        return self._changes("acls", self.before.acls.get, self.after.acls.get)

    def scram(self) -> list[ValueChange[ScramKey, ScramCredential]]:
        return self._changes("scram", self.before.scram.get, self.after.scram.get)

    def delegation_tokens(self) -> list[ValueChange[str, DelegationToken]]:
        return self._changes(
            "delegation_tokens", self.before.delegation_tokens.get, self.after.delegation_tokens.get
        )

    def created_topics(self) -> list[Topic]:
        """Return the newly created topics, sorted by name.

        A topic that was deleted and then recreated also appears in `deleted_topics`.
        """
        return self._topics_only_in(self.after, self.before)

    def deleted_topics(self) -> list[Topic]:
        return self._topics_only_in(self.before, self.after)

    def partitions(self) -> list[PartitionChange]:
        """Return the changed partitions, sorted by topic and index, with deleted partitions first."""
        indexes = {
            topic.id: {index for index, _ in topic.sorted_partitions()} for topic in self.deleted_topics()
        }
        for topic_id, index in self.touched.get("partitions", ()):
            indexes.setdefault(topic_id, set()).add(index)

        topics = (
            self.after.topics.by_id(topic_id) or self.before.topics.by_id(topic_id) for topic_id in indexes
        )
        changes = [
            change
            for topic in sorted(topic for topic in topics if topic is not None)
            for change in self._partitions_of(topic, sorted(indexes[topic.id]))
        ]
        return sorted(changes, key=_exists_after)

    def _changes(
        self,
        subject: str,
        before: Callable[[Key], Value | None],
        after: Callable[[Key], Value | None],
        order: Callable[[Key], Any] | None = None,
    ) -> list[ValueChange[Key, Value]]:
        keys = sorted(self.touched.get(subject, ()), key=order)
        return [ValueChange(key, before(key), after(key)) for key in keys if before(key) != after(key)]

    def _topics_only_in(self, image: MetadataImage, other: MetadataImage) -> list[Topic]:
        topics = (image.topics.by_id(topic_id) for topic_id in self.touched.get("topics", ()))
        return sorted(topic for topic in topics if topic is not None and other.topics.by_id(topic.id) is None)

    def _partitions_of(self, topic: Topic, indexes: Sequence[int]) -> Iterator[PartitionChange]:
        old = self.before.topics.by_id(topic.id)
        new = self.after.topics.by_id(topic.id)
        for index in indexes:
            before = None if old is None else old.partitions.get(index)
            after = None if new is None else new.partitions.get(index)
            if before != after:
                yield PartitionChange(topic, index, before, after)


def _exists_after(change: PartitionChange) -> bool:
    return change.after is not None


def between(before: MetadataImage, after: MetadataImage) -> MetadataDelta:
    """Compute the delta between any two images by comparing every key. This is used after a snapshot."""
    touched: dict[str, set[Any]] = {
        "features": set(before.features.finalized()) | set(after.features.finalized()),
        "brokers": {key for image in (before, after) for key, _ in image.brokers.brokers.sorted_items()},
        "configs": {key for image in (before, after) for key, _ in image.configs.resources.sorted_items()},
        "topics": {key for image in (before, after) for key, _ in image.topics.topics.sorted_items()},
        "partitions": {
            (topic_id, index)
            for image in (before, after)
            for topic_id, topic in image.topics.topics.sorted_items()
            for index, _ in topic.sorted_partitions()
        },
        "client_quotas": {
            key
            for image in (before, after)
            for key, _ in image.client_quotas.sorted_items(lambda item: entity_order(item[0]))
        },
    }

    for subject in ("controllers", "acls", "scram", "delegation_tokens"):
        touched[subject] = {
            key for image in (before, after) for key, _ in getattr(image, subject).sorted_items()
        }
    return MetadataDelta(before, after, touched)

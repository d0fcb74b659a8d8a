"""Keeps a source from changing the form of a topic's keys just because its worker's converter has changed.

`PlainConverter` writes the key A-1 where `JsonConverter` writes "A-1", so a switch would give one patient two
keys, in different partitions. The same goes for a binary value and its Base64. A topic therefore gets a
mark if it is empty when `PlainConverter` is about to write to it. A connector that doesn't name its converter
may write such keys and values only in the form that the mark, or its absence, stands for.

The mark is stored before the first write, so a crash can't leave plain records in a topic without one. It
holds the topic's id, and so doesn't apply to a later topic with the same name.
"""

from functools import partial
from typing import Final

from ottla.client.administering.offsets import find_offsets
from ottla.client.connecting.cluster import Cluster
from ottla.connect.api.errors import ConnectError
from ottla.connect.tasks.source.offset_storage import OffsetStorage
from ottla.connect.tasks.steps import PendingOperations
from ottla.connect.tasks.written_forms import WrittenForms
from ottla.protocol.ids import TopicPartition

_LOG_END: Final = -1
_FORMS: Final = {
    "key": ("text keys", '"A-1" with its quotes', "A-1"),
    "value": ("binary values", "Base64", "the bytes unchanged"),
}
"""What each part has two forms of, followed by JsonConverter's form and PlainConverter's."""
_CHOICE: Final = (
    "The topic {topic} already has records, and the worker's {part}.converter could change the form of its "
    "{0}. Name the converter in the connector's settings. To write {1}, as Ottla 0.2.0 did by default, set "
    "{part}.converter=JsonConverter and {part}.converter.schemas.enable=false. To write {2}, as Ottla's "
    "clients do, set {part}.converter=PlainConverter."
)


class PlainTopics:
    """Marks a task's topics as plain, and checks its records against those marks."""

    def __init__(
        self, forms: WrittenForms, storage: OffsetStorage, cluster: Cluster, steps: PendingOperations
    ) -> None:
        self._forms = forms
        self._storage = storage
        self._cluster = cluster
        self._steps = steps
        self._marked: dict[str, set[str]] = {}
        """The parts, `key` and `value`, that are plain in each prepared topic."""

    async def prepare(self, topic: str) -> None:
        """Load a topic's mark, or mark the topic if it is empty. Call this before the first write."""
        plain_parts = self._forms.plain
        if not plain_parts and not self._forms.inherited:
            return

        marked = await self._load(topic)
        if plain_parts and not marked:
            if await self._steps.call_kafka(f"the offsets of topic {topic}", partial(self._is_empty, topic)):
                marked = await self._store(topic, plain_parts)
            else:  # another task may have marked the topic and written to it in the meantime
                marked = await self._load(topic)
        self._marked[topic] = marked

    async def on_recreated(self, topic: str) -> None:
        """Pass a deleted topic's mark on to its successor, which this task may have written to already."""
        if parts := self._marked.get(topic, set()) & self._forms.plain:
            await self._store(topic, parts)

    def check(self, topic: str) -> None:
        """Raise ConnectError if the records encoded for a prepared topic would change its form."""
        for part in _FORMS:
            if (topic, part) in self._forms.unchosen:
                self._check_part(topic, part)
        self._forms.checked_topics.add(topic)

    async def check_text_keys(self, topic: str) -> None:
        """Raise ConnectError now if a text key would change the form of an existing topic later."""
        if "key" not in self._forms.inherited:
            return

        view = await self._steps.call_kafka(f"the topic {topic}", partial(self._cluster.refresh, [topic]))
        if view.partitions_of(topic):
            await self.prepare(topic)
            self._check_part(topic, "key")

    def _check_part(self, topic: str, part: str) -> None:
        if (part in self._marked.get(topic, ())) != (part in self._forms.plain):
            raise ConnectError(_CHOICE.format(*_FORMS[part], topic=topic, part=part))

    async def _load(self, topic: str) -> set[str]:
        with self._steps.step(f"the format of topic {topic}"):
            mark = await self._storage.load_mark(topic) or {}
        return {part for part in _FORMS if mark.get(part) == "plain" and mark.get("id") == self._id_of(topic)}

    async def _store(self, topic: str, parts: set[str]) -> set[str]:
        with self._steps.step(f"the format of topic {topic}"):
            await self._storage.store_mark(topic, {"id": self._id_of(topic), **dict.fromkeys(parts, "plain")})
        return parts

    async def _is_empty(self, topic: str) -> bool:
        partitions = [TopicPartition(topic, index) for index in self._cluster.view.partitions_of(topic)]
        ends = await find_offsets(self._cluster, dict.fromkeys(partitions, _LOG_END))
        # One record settles the question, even if another partition is offline.
        return not any(end.offset > 0 for end in ends.results.values()) and bool(ends.complete())

    def _id_of(self, topic: str) -> str:
        return self._cluster.view.topic_id(topic).hex()

"""A producer for a compacted topic: it updates a few keys and sometimes deletes one."""

from tests.sim.scenarios.workloads.idempotent_producer import Content, IdempotentProducer

_KEYS = 12


class CompactedTopicProducer(IdempotentProducer):
    """Sends unique values and tombstones."""

    def content(self) -> Content:
        key = b"key-%d" % self._random.randrange(_KEYS)
        _, value = super().content()
        return key, None if self._random.random() < 0.2 else value

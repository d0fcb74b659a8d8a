"""A client that repeats an operation and records the time of each acknowledgement."""

import time
from collections.abc import Callable
from itertools import pairwise

from confluent_kafka import KafkaException, Producer
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource
from tests.support.nodes.replicated import Replicated
from tests.support.repeated import Repeated

_PACE_S = 0.005
_TIMEOUT_MS = 300_000


class Pulse(Repeated):
    """Repeats an operation in a thread while the `with` block runs."""

    def __init__(self, beat: Callable[[], object]) -> None:
        """`beat` performs the operation and returns when it is acknowledged."""
        super().__init__(self._note, _PACE_S)
        self._beat = beat
        self._beats: list[float] = []

    def wait_for_beat(self) -> None:
        """Wait for the next acknowledgement."""
        before = len(self._beats)
        while len(self._beats) == before:
            assert self.is_running, "the client has failed"
            time.sleep(_PACE_S)

    def longest_pause_since(self, moment: float) -> float:
        """Return the longest time between two acknowledgements after `moment`, in seconds."""
        return max(after - before for before, after in pairwise(self._beats) if after > moment)

    def _note(self) -> None:
        self._beat()
        self._beats.append(time.monotonic())


def producing(partition: Replicated, refresh_ms: int) -> Callable[[], None]:
    """Return an operation that produces one record with acks=all."""
    producer = Producer(
        {
            "bootstrap.servers": partition.bootstrap,
            "enable.idempotence": True,
            "linger.ms": 0,
            "message.timeout.ms": _TIMEOUT_MS,
            "topic.metadata.refresh.interval.ms": refresh_ms,
            # With the default, the client waits a minute for the response of a frozen node.
            "socket.timeout.ms": 1_000,
            "reconnect.backoff.max.ms": 100,
            "log_level": 0,
        }
    )

    def produce() -> None:
        producer.produce(partition.topic, b"beat", partition=partition.index)
        assert producer.flush(_TIMEOUT_MS / 1_000) == 0, "every record is acknowledged eventually"

    return produce


def changing(bootstrap: str, topic: str) -> Callable[[], None]:
    """Return an operation that changes a topic configuration."""
    admin = AdminClient({"bootstrap.servers": bootstrap, "log_level": 0})
    retention = ConfigEntry("retention.ms", "86400000", incremental_operation=AlterConfigOpType.SET)
    wanted = ConfigResource(ConfigResource.Type.TOPIC, topic, incremental_configs=[retention])

    def change() -> None:
        while True:
            try:
                admin.incremental_alter_configs([wanted], request_timeout=1)[wanted].result()
            except KafkaException:
                continue
            return

    return change

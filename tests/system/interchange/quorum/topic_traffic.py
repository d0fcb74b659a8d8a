"""A client that creates topics continuously and checks them at the end."""

from itertools import count

from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient, NewTopic

from tests.support.repeated import Repeated

_PAUSE_S = 0.05


class TopicTraffic(Repeated):
    """Creates topics while the `with` block runs."""

    def __init__(self, bootstrap: str) -> None:
        super().__init__(self._create, _PAUSE_S)
        self._admin = AdminClient({"bootstrap.servers": bootstrap})
        self._names = (f"topic-{number}" for number in count(1))
        self.acknowledged: list[str] = []

    def check(self, created: list[str]) -> None:
        """Check that all acknowledged topics were created exactly once."""
        assert len(created) == len(set(created)), "created twice"
        assert set(self.acknowledged) <= set(created), f"lost: {set(self.acknowledged) - set(created)}"

    def _create(self) -> None:
        name = next(self._names)
        futures = self._admin.create_topics([NewTopic(name, 1, 1)], request_timeout=30)
        try:
            futures[name].result()
        except KafkaException:
            return  # The result is unknown: the controller may have been killed after it created the topic.
        self.acknowledged.append(name)

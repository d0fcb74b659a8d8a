"""Balances preferred leaders. This only reorders replica lists, and doesn't copy any data."""

from collections import Counter, defaultdict
from collections.abc import Sequence
from itertools import islice, pairwise

from ottla.operations.planner.leveling import level, sample_size
from ottla.operations.planner.placement import Placement
from ottla.protocol.ids import TopicPartition


class LeaderBalancer:
    """Chooses leaders for the given partitions. All other partitions only count towards the load."""

    def __init__(self, placement: Placement, names: Sequence[TopicPartition]) -> None:
        self._placement = placement
        self._names = names
        self._counts = dict.fromkeys(placement.racks, 0)
        self._topic_counts = Counter[tuple[int, str]]()
        self._shared = {
            broker: defaultdict[int, dict[TopicPartition, None]](dict) for broker in placement.racks
        }
        """The partitions that each leader could hand over to each follower, keyed by leader and then
        follower."""

        for name in placement.replicas:
            self._count(name, 1)
        for name in names:
            self._offer(name)

    def balance(self) -> None:
        for name in self._names:
            self._spread_topic(name)
        level(self._counts, self._transfer)

    def _spread_topic(self, name: TopicPartition) -> None:
        """Make a new replica the leader if its broker leads clearly fewer of the topic's partitions."""
        for broker in self._placement.replicas[name][1:]:
            if broker not in self._placement.partitions[name].replicas and self._topic_gap(name, broker) > 1:
                self._elect(name, broker)

    def _transfer(self, source: int, destination: int) -> bool:
        """Shift one leadership from `source` to `destination`, through other brokers if necessary.

        For example, if broker 1 shares no partition with broker 3, then 1 hands a partition to 2, and 2 hands
        one to 3.
        """
        path = self._shortest_path(source, destination)
        for leader, follower in pairwise(path):
            candidates = islice(self._shared[leader][follower], sample_size(len(self._names)))
            _, best = max((self._topic_gap(name, follower), name) for name in candidates)
            self._elect(best, follower)
        return bool(path)

    def _shortest_path(self, source: int, destination: int) -> list[int]:
        paths = [[source]]
        seen = {source}
        for path in paths:  # breadth-first search: the list grows as we iterate
            followers = self._shared[path[-1]]
            if followers.get(destination):
                return [*path, destination]
            reached = [follower for follower, names in followers.items() if names and follower not in seen]
            seen.update(reached)
            paths.extend([*path, follower] for follower in reached)
        return []

    def _topic_gap(self, name: TopicPartition, follower: int) -> int:
        """Return how many more of the topic's partitions are led by the leader than by `follower`."""
        leader = self._placement.replicas[name][0]
        return self._topic_counts[leader, name.topic] - self._topic_counts[follower, name.topic]

    def _elect(self, name: TopicPartition, broker: int) -> None:
        replicas = self._placement.replicas[name]
        for follower in replicas[1:]:
            del self._shared[replicas[0]][follower][name]
        self._count(name, -1)
        replicas.remove(broker)
        replicas.insert(0, broker)
        self._count(name, 1)
        self._offer(name)

    def _offer(self, name: TopicPartition) -> None:
        leader, *followers = self._placement.replicas[name]
        for follower in followers:
            self._shared[leader][follower][name] = None

    def _count(self, name: TopicPartition, sign: int) -> None:
        leader = self._placement.replicas[name][0]
        self._counts[leader] += sign
        self._topic_counts[leader, name.topic] += sign

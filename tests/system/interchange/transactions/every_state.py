"""Transactions in every state, with the expected outcome of each."""

from collections.abc import Iterable

from confluent_kafka import Consumer, KafkaError, KafkaException, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from ottla.protocol.wire.messages.describe_transactions_request import DescribeTransactionsRequest
from tests.support.waiting import wait_until
from tests.system.interchange.random_directories.broker import TOPIC, Broker
from tests.system.interchange.transactions.producers import CLIENTS
from tests.system.interchange.transactions.two_brokers import FIRST, SECOND, TwoBrokers

OUTCOMES = {
    "Empty": "Empty",
    "CompleteCommit": "CompleteCommit",
    "CompleteAbort": "CompleteAbort",
    "Ongoing": "Ongoing",
    "TimesOut": "CompleteAbort",
}
"""Each state when the brokers change, and the state that follows from it without the producer."""
PREPARED = {"PrepareCommit": "CompleteCommit", "PrepareAbort": "CompleteAbort"}
"""More states, which only Ottla completes after a start.

Apache Kafka 4.4.0 writes no markers to partitions without a leader, and no partition has one when it starts.
"""
NEVER_MS, SOON_MS = 900_000, 15_000
AFTER_APACHE_START_MS = 55_000
"""For the same reason, a transaction may time out only when both brokers of Apache Kafka have started."""
TIMEOUT_S = 60


class EveryState:
    """One transactional id for each state and kind of client. Each has a group of the same name.

    The coordinators are on the first broker. Topic `near` is on the first broker, `far` on the second.
    """

    def __init__(self, brokers: TwoBrokers) -> None:
        self._brokers, self._port = brokers, brokers.port
        self._bootstrap = f"127.0.0.1:{brokers.port}"
        self._outcomes = OUTCOMES | (PREPARED if brokers.is_apache else {})
        self._committed: dict[str, int] = {}
        """The committed offset by group."""
        brokers.start(FIRST)
        self._create("near", FIRST)
        soon_ms = SOON_MS if brokers.is_apache else AFTER_APACHE_START_MS
        self.producers = {
            f"{kind}-{state}": client(
                self._bootstrap, f"{kind}-{state}", soon_ms if state == "TimesOut" else NEVER_MS
            )
            for kind, client in CLIENTS.items()
            for state in self._outcomes
        }
        consumer = Consumer({"bootstrap.servers": self._bootstrap, "group.id": "first"})
        wait_until(lambda: _try_to_commit(consumer), "the group coordinator to load")
        consumer.close()
        brokers.start(SECOND)
        self._create("far", SECOND)

    def write(self) -> None:
        """Start all transactions and bring them into their states.

        Those that stay in PrepareCommit or PrepareAbort can't write their marker to `far`.
        """
        for name, producer in self.producers.items():
            if not name.endswith("Empty"):
                producer.begin()
                producer.write("near", name)
                producer.write("far", name)
                producer.commit_offset(name, "near", 5)
            if "Complete" in name:
                producer.end(commit="Commit" in name)
            if "Commit" in name:
                self._committed[name] = 5
        self._wait_for_states({name: name.partition("-")[2] for name in self.producers if "Complete" in name})
        if self._brokers.is_apache:
            self._limit_batches_of_far("1")
        for name, producer in self.producers.items():
            if "Prepare" in name:
                producer.end(commit="Commit" in name)
        self._wait_for_states(
            {name: name.partition("-")[2] for name in self.producers if "TimesOut" not in name}
        )

    def check_outcomes(self) -> None:
        """Check the outcome of each transaction and the committed offsets."""
        self._limit_batches_of_far(None)
        self._wait_for_states({name: self._outcomes[name.partition("-")[2]] for name in self.producers})
        self._check_offsets()

    def commit_open_transactions(self) -> None:
        """Let the producers continue the transactions that are still open."""
        for kind in CLIENTS:
            name = f"{kind}-Ongoing"
            self.producers[name].write("far", name)
            self.producers[name].end(commit=True)
            self._committed[name] = 5
        self._check_offsets()
        self._check_records("near", [*self._committed])
        self._check_records("far", [*self._committed, *(f"{kind}-Ongoing" for kind in CLIENTS)])

    def transact_again(self) -> None:
        """Let the producers of committed transactions commit another one.

        Only the new ones commit offsets: librdkafka may wait forever for a group coordinator that was away
        (confluentinc/librdkafka#5511).
        """
        self._check_offsets()
        for name in self._committed:
            self.producers[name].begin()
            self.producers[name].write("near", name)
            if name.startswith("new"):
                self.producers[name].commit_offset(name, "near", 7)
                self._committed[name] = 7
            self.producers[name].end(commit=True)
        self._check_offsets()
        self._check_records("near", [*self._committed, *self._committed])

    def _create(self, topic: str, broker: int) -> None:
        admin = AdminClient({"bootstrap.servers": self._bootstrap})
        admin.create_topics([NewTopic(topic, 1, replica_assignment=[[broker]])])[topic].result(TIMEOUT_S)

    def _limit_batches_of_far(self, size_max: str | None) -> None:
        """Set `max.message.bytes` of `far`, which can let its leader refuse all batches, also markers."""
        broker = Broker(self._port)
        broker.alter(TOPIC, "far", "max.message.bytes", size_max)
        broker.close()

    def _wait_for_states(self, expected: dict[str, str]) -> None:
        wait_until(
            lambda: self._states(expected), "the states of the transactions", equals=expected, interval_s=0.1
        )

    def _states(self, transactional_ids: Iterable[str]) -> dict[str, str]:
        """Return the states that the coordinator describes."""
        broker = Broker(self._port)
        request = DescribeTransactionsRequest(transactional_ids=list(transactional_ids))
        described = broker.ask("describe_transactions", 0, request).transaction_states
        broker.close()
        return {each.transactional_id: each.transaction_state for each in described}

    def _check_offsets(self) -> None:
        """Wait for the offsets, because markers are written after a producer has committed."""
        wait_until(lambda: self._offsets() == self._committed, "the committed offsets", timeout_s=TIMEOUT_S)

    def _check_records(self, topic: str, expected: list[str]) -> None:
        """Wait for the records. No other may be read."""
        wait_until(lambda: len(self._read(topic)) >= len(expected), "all records", timeout_s=TIMEOUT_S)
        assert self._read(topic) == sorted(expected), f"{self._read(topic)} instead of {sorted(expected)}"

    def _offsets(self) -> dict[str, int]:
        broker = Broker(self._port)
        groups = broker.committed(self.producers)
        broker.close()
        return {
            group.group_id: group.topics[0].partitions[0].committed_offset for group in groups if group.topics
        }

    def _read(self, topic: str) -> list[str]:
        """Return all committed records, sorted."""
        consumer = Consumer(
            {
                "bootstrap.servers": self._bootstrap,
                "group.id": "reader",
                "enable.auto.commit": False,
                "enable.partition.eof": True,
            }
        )
        consumer.assign([TopicPartition(topic, 0, 0)])
        found: list[str] = []
        while (message := consumer.poll(TIMEOUT_S)) is not None:
            if (error := message.error()) is not None:
                assert error.code() == KafkaError._PARTITION_EOF, error
                consumer.close()
                return sorted(found)
            found.append((message.value() or b"").decode())
        raise AssertionError(f"{topic} can't be read to its end")


def _try_to_commit(consumer: Consumer) -> bool:
    try:
        consumer.commit(offsets=[TopicPartition("near", 0, 1)], asynchronous=False)
    except KafkaException as error:
        if error.args[0].code() not in (KafkaError.COORDINATOR_LOAD_IN_PROGRESS, KafkaError.NOT_COORDINATOR):
            raise
        return False
    return True

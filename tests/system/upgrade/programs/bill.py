"""Bill the next stays, each in a transaction that ends as the arguments say: commit, abort or open."""

import signal
import sys

from ottla.client import TopicPartition
from ottla.client.blocking import Consumer, Producer

servers, *endings = sys.argv[1:]
with (
    Producer(
        bootstrap_servers=servers, transactional_id="billing", transaction_timeout_ms=600_000
    ) as producer,
    Consumer("stays", bootstrap_servers=servers, group_id="billing", enable_auto_commit=False) as consumer,
):
    for ending in endings:
        stay = next(consumer)
        producer.begin_transaction()
        producer.send("bills", stay.value)
        producer.send_offsets(consumer.group_metadata, {TopicPartition("stays", 0): stay.offset + 1})

        if ending == "commit":
            producer.commit_transaction()
        elif ending == "abort":
            producer.abort_transaction()
            consumer.seek(TopicPartition("stays", 0), stay.offset)
        else:
            consumer.close()
            print("The transaction is open.")
            signal.pause()

"""Print each prescription that is filled. The prescriptions in the arguments become dead letters."""

import sys
from typing import Any

from ottla.client import ConsumerRecord
from ottla.client.blocking import Consumer

servers, *out_of_stock = sys.argv[1:]


def fill(record: ConsumerRecord[Any, Any]) -> None:
    if record.value.decode() in out_of_stock:
        raise LookupError
    print("filled", record.value.decode())


with (
    Consumer("prescriptions", bootstrap_servers=servers, group_id="dispensary") as consumer,
    consumer.stop_on_signals(),
):
    consumer.process(fill, retry_delays_ms=[], dead_letter_topic="prescriptions.failed")

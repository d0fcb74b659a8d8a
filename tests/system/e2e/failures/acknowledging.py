"""A program that keeps writing with default settings, and prints each write once it is acknowledged."""

import itertools
import sys

from ottla.client import TopicPartition
from ottla.client.blocking import Consumer, Producer

ADMISSIONS = TopicPartition("admissions", 0)


def main(servers: str) -> None:
    """Admit a patient, commit the ward's offset, and bill the admission in a transaction. Then repeat."""
    with (
        Producer(bootstrap_servers=servers) as reception,
        Producer(bootstrap_servers=servers, transactional_id="billing") as billing,
        Consumer([], bootstrap_servers=servers, group_id="ward") as ward,
        Consumer([], bootstrap_servers=servers, group_id="billing") as billed,
    ):
        for count in itertools.count(1):
            reception.send("admissions", str(count))
            _report("record", count)

            ward.commit({ADMISSIONS: count})
            _report("offset", count)

            with billing.transaction():
                billing.send("bills", str(count))
                billing.send_offsets(billed.group_metadata, {ADMISSIONS: count})
            _report("transaction", count)


def _report(kind: str, count: int) -> None:
    print(kind, count, flush=True)  # noqa: T201


if __name__ == "__main__":
    main(sys.argv[1])

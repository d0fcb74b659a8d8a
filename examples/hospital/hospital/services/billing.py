"""Billing: exactly one bill for each admission, whatever crashes.

The bill and the position in `admissions` are written in one transaction, so neither exists without the other.
The brokers must keep that position for as long as billing may be down: see `offsets.retention.minutes`.
"""

import asyncio
from typing import Final

from hospital import events
from hospital.events import Admitted, Bill, Discharged
from hospital.settings import KAFKA
from ottla.client import Consumer, ConsumerRecord, Producer

CENTS_BY_WARD: Final = {"A": 48_000, "B": 31_000}


async def main() -> None:
    async with (
        Producer(properties=KAFKA, transactional_id="billing") as producer,
        Consumer(
            events.admissions,
            properties=KAFKA,
            group_id="billing",
            group_instance_id="billing",  # after a crash, continue at once
        ) as consumer,
    ):

        async def bill(record: ConsumerRecord[str, Admitted | Discharged]) -> None:
            if isinstance(event := record.value, Admitted):
                await producer.enqueue(
                    events.bills, Bill(event.admission, CENTS_BY_WARD[event.bed[0]]), key=event.admission
                )

        with consumer.stop_on_signals():
            await consumer.process_in_transactions(
                bill,
                producer,
                retry_delays_ms=[],  # pricing is pure computation, so a retry would fail again
                dead_letter_topic="billing-dead-letters",
            )


if __name__ == "__main__":
    asyncio.run(main())

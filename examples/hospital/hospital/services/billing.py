"""Billing: issues exactly one bill per admission, no matter what crashes.

Each bill is written in the same transaction as the consumer's offset in `admissions`, so neither can exist
without the other.
"""

import asyncio
from typing import Final

from hospital import events
from hospital.events import Admitted, BedEvent, Bill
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
            group_instance_id="billing",  # a static member resumes immediately after a crash
        ) as consumer,
    ):

        async def bill(record: ConsumerRecord[str, BedEvent]) -> None:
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

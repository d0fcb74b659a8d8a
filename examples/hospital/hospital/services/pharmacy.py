"""Pharmacy: a work queue that hands each prescription to one of any number of pharmacies.

The topic has a single partition, which would limit a consumer group to one worker. A share group has no such
limit. Delivery is at least once: if a pharmacy crashes or freezes for 30 s, a prescription may be dispensed
again, so a real cabinet would have to reject ids that it has already served.
"""

import asyncio
import random
import sys
from typing import Final

from hospital import events
from hospital.events import Dispensed, OutOfStock, Prescribed
from hospital.settings import KAFKA
from ottla.client import ConsumerRecord, Producer, ShareConsumer

STOCK: Final = {"amoxicillin", "heparin", "insulin", "omeprazole", "paracetamol"}


class CabinetJammed(Exception):
    """A transient failure, so a retry may succeed."""


class NotInStock(Exception):
    """A permanent failure. The prescription is dead-lettered for a pharmacist to review."""


async def open_cabinet() -> None:
    await asyncio.sleep(1)
    if random.random() < 0.1:
        raise CabinetJammed


async def main(name: str) -> None:
    async with (
        Producer(properties=KAFKA) as producer,
        ShareConsumer(
            events.prescriptions,
            properties=KAFKA,
            group_id="pharmacy",
            client_id=name,
            # Take one prescription at a time, even from a larger batch, so that idle pharmacies get the rest.
            max_poll_records=1,
            share_acquire_mode="record_limit",
        ) as consumer,
    ):

        async def dispense(record: ConsumerRecord[str, Prescribed]) -> None:
            event = record.value
            if event.drug.casefold() not in STOCK:
                refusal = OutOfStock(event.prescription, event.admission, event.drug)
                await producer.send(events.dispensed, refusal, key=event.admission)
                raise NotInStock

            await open_cabinet()
            await producer.send(
                events.dispensed,
                Dispensed(event.prescription, event.admission, event.drug, name),
                key=event.admission,
            )

        with consumer.stop_on_signals():
            await consumer.process(
                dispense,
                retry_delays_ms=(100, 200, 400),
                permanent_errors=[NotInStock],
                dead_letter_topic="pharmacy-dead-letters",
            )


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1] if len(sys.argv) > 1 else "pharmacy"))

"""Laboratory: orders a blood test for each admission, and publishes the results.

The analyser speaks HL7 over MLLP. Connect handles the transport: it sends the `hl7-orders` topic to the
analyser, and writes the results to `hl7-results`. This service translates to and from HL7, so that no other
service needs to understand it.
"""

import asyncio
from itertools import zip_longest
from typing import Any, Final

from hospital import events
from hospital.events import Admitted, BedEvent, LabResult
from hospital.settings import KAFKA
from ottla.client import Consumer, ConsumerRecord, Producer, Supervisor, Topic

DEAD_LETTERS: Final = "laboratory-dead-letters"

hl7_orders = Topic("hl7-orders", key=str, value=dict[str, Any])
hl7_results = Topic("hl7-results", value=dict[str, Any])


def order_for(admitted: Admitted) -> dict[str, Any]:
    """Build an ORM^O01 message in JSON form. The connector takes care of escaping the values."""
    header = {
        "segment": "MSH",
        "field_separator": "|",
        "encoding_characters": "^~\\&",
        "sending_application": "WARD",
    }
    header |= {"control_id": admitted.admission, "processing_id": "P", "version": "2.5.1"}

    return {
        "segments": [
            {**header, "type": {"code": "ORM", "event": "O01"}},
            {"segment": "PID", "ids": [{"id": admitted.patient, "authority": "HOSPITAL"}]},
            {
                "segment": "OBR",
                "1": "1",
                "2": admitted.admission,
                "4": {"1": "2345-7", "2": "Glucose", "3": "LN"},
            },
        ]
    }


def results_of(message: dict[str, Any]) -> list[LabResult]:
    """Return the results in an ORU^R01 message. Each test (OBX) belongs to the preceding order (OBR)."""
    results = []
    admission = None
    for segment in message["segments"]:
        match segment["segment"]:
            case "PID":  # a new patient starts here
                admission = None
            case "OBR":
                admission = segment["placer_order"]["id"]
            case "OBX":
                if not admission:
                    raise ValueError("A test belongs to no order.")
                results.append(result_of(admission, segment))
    return results


def result_of(admission: str, observation: dict[str, Any]) -> LabResult:
    test = observation["observation"]
    units = observation.get("units", {})
    value = whole_value(observation) or "?"
    if unit := units.get("code") or units.get("text"):
        value = f"{value} {unit}"

    if observation.get("status") in ("D", "W"):  # deleted, or wrong (it may belong to another patient)
        value = f"{value} is withdrawn"
    is_abnormal = any(flag not in ("N", "") for flag in observation.get("flags", []))
    return LabResult(admission, test.get("text") or test["code"], value, is_abnormal=is_abnormal)


def whole_value(observation: dict[str, Any]) -> str:
    """Join all repetitions and components of OBX-5. For example, `>^100` becomes "> 100"."""
    firsts = [observation.get("value", ""), *observation.get("value_repetitions", [])]
    others = [observation.get("value_parts", {}), *observation.get("value_repetitions_parts", [])]
    return ", ".join(
        f"{first} {as_text(parts or {})}".strip() for first, parts in zip_longest(firsts, others)
    )


def as_text(parts: dict[str, Any] | str) -> str:
    return parts if isinstance(parts, str) else " ".join(map(as_text, parts.values()))


def consumer_of(topic: Topic[Any, Any]) -> Consumer[Any, Any]:
    return Consumer(
        topic, properties=KAFKA, group_id="laboratory", group_instance_id=f"laboratory-{topic.name}"
    )


async def main() -> None:
    async with Producer(properties=KAFKA) as producer:

        async def order(record: ConsumerRecord[str, BedEvent]) -> None:
            if isinstance(record.value, Admitted):
                await producer.send(hl7_orders, order_for(record.value), key=record.value.admission)

        async def publish(record: ConsumerRecord[Any, dict[str, Any]]) -> None:
            for result in results_of(record.value):
                await producer.send(events.lab_results, result, key=result.admission)

        # Use one consumer per direction, so that results never wait behind a backlog of orders.
        admissions = consumer_of(events.admissions)
        results = consumer_of(hl7_results)
        supervisor = Supervisor()
        supervisor.add(admissions, lambda: admissions.process(order, dead_letter_topic=DEAD_LETTERS))
        supervisor.add(
            results,
            lambda: results.process(publish, permanent_errors=[ValueError], dead_letter_topic=DEAD_LETTERS),
        )
        await supervisor.run()


if __name__ == "__main__":
    asyncio.run(main())

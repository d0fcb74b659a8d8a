import asyncio
from contextlib import closing
from datetime import date
from itertools import permutations
from types import SimpleNamespace
from typing import Any

from hospital import events
from hospital.events import Admitted, Bill, Discharged, LabResult, MovedIn, MovedOut, Patient, Pulse
from hospital.services.board.app import follower
from hospital.services.board.view import View
from ottla.client import ConsumerRecord
from ottla.testing import Kafka

ADMITTED = Admitted("A-1", "P-1", "A1")
ANA = Patient("Ana", date(1980, 2, 3))


def beds_after(*values: object, step_ms: int = 0) -> list[dict[str, Any]]:
    fields = {"key": "P-1", "topic": "any", "partition": 0, "offset": 0}
    records: list[Any] = [
        SimpleNamespace(value=value, timestamp=at * step_ms, **fields) for at, value in enumerate(values)
    ]
    with closing(View(":memory:")) as view:
        view.apply(records)
        return view.beds()


def test_the_board_is_the_same_regardless_of_the_order_across_topics() -> None:
    first, *others = [
        beds_after(*order) for order in permutations([ANA, ADMITTED, Pulse("A-1", 72), Bill("A-1", 1)])
    ]
    assert all(other == first for other in others)


def test_a_duplicate_event_appears_once_in_the_timeline() -> None:
    assert beds_after(ADMITTED, Bill("A-1", 1), Bill("A-1", 1)) == beds_after(ADMITTED, Bill("A-1", 1))


def test_a_discharge_frees_the_bed() -> None:
    assert beds_after(ADMITTED, Discharged("A-1", "A1"))[0]["admission"] is None


def test_a_move_ends_in_the_new_bed_whichever_event_arrives_first() -> None:
    for move in permutations([MovedOut("A-1", "A1"), MovedIn("A-1", "B2")]):
        assert [bed["name"] for bed in beds_after(ANA, ADMITTED, *move)] == [None, "Ana"]


def test_a_tombstone_erases_the_name() -> None:
    assert beds_after(ANA, ADMITTED, None)[0]["name"] is None


def test_a_corrected_result_is_shown_alongside_the_original() -> None:
    results = [LabResult("A-1", "Sodium", value, is_abnormal=False) for value in ("140", "110")]
    assert len(beds_after(ADMITTED, *results)[0]["timeline"]) == 3


def test_a_result_corrected_back_to_its_original_value_is_shown_last() -> None:
    results = [LabResult("A-1", "Sodium", value, is_abnormal=False) for value in ("140", "110", "140")]
    assert beds_after(ADMITTED, *results, step_ms=1)[0]["timeline"][-1]["text"] == "Sodium: 140"


def test_the_board_resets_on_a_restored_cluster() -> None:
    with closing(View(":memory:")) as view:
        view.offsets_in("lost")
        view.apply([ConsumerRecord("admissions", 0, 0, 0, "A1", ADMITTED)])
        assert view.offsets_in("lost")
        assert (view.offsets_in("restored"), view.stays()) == ({}, {})


async def follow_until_admitted(view: View, admission: str) -> None:
    async with asyncio.timeout(60), follower(view):
        while admission not in view.stays():
            await asyncio.sleep(0.05)


def test_the_board_skips_a_malformed_record(cluster: Kafka) -> None:
    cluster.produce("admissions", b"broken", key=b"A1")
    cluster.produce(events.admissions, ADMITTED, key="A1")
    with closing(View(":memory:")) as view:
        asyncio.run(follow_until_admitted(view, "A-1"))
        assert view.stays() == {"A-1": "A1"}


def test_the_board_resumes_from_its_stored_offsets(cluster: Kafka) -> None:
    cluster.produce(events.admissions, ADMITTED, Admitted("A-2", "P-2", "A1"), key="A1")
    first, _ = cluster.read("admissions", 2)
    with closing(View(":memory:")) as view:
        view.apply([first])  # as raw bytes, it leaves only its offset
        asyncio.run(follow_until_admitted(view, "A-2"))
        assert view.stays() == {"A-2": "A1"}

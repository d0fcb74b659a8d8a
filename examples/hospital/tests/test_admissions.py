import asyncio
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from datetime import date
from typing import Any

import pytest
from fastapi import HTTPException
from pydantic import TypeAdapter, ValidationError

from hospital import events, settings
from hospital.events import Admitted, Discharged, MovedIn, MovedOut
from hospital.services.admissions import (
    BEDS,
    SENT_KEPT_S,
    Arrival,
    admit,
    app,
    database,
    discharge,
    erase,
    move,
    outbox,
    prescribe,
    prune_outbox,
    tables,
)
from ottla.client.blocking import Producer
from ottla.testing import Kafka

ANA = Arrival("P-1", "Ana García", date(1980, 2, 3))


@pytest.fixture(autouse=True)
def empty_database() -> Iterator[None]:
    tables.create_all(database)
    events.patients.register_blocking()
    events.admissions.register_blocking()
    events.prescriptions.register_blocking()
    yield
    tables.drop_all(database)
    database.dispose()


def payloads(topic: str) -> list[bytes | None]:
    with database.connect() as connection:
        return [row.payload for row in connection.execute(outbox.select()) if row.topic == topic]


def test_repeated_requests_publish_each_event_only_once() -> None:
    assert admit("A-1", ANA) == admit("A-1", ANA) == "A1"
    for is_new in (True, False):
        assert prescribe("A-1", "insulin") is is_new
        assert discharge("A-1") is is_new
    assert len(payloads("prescriptions")) == 1
    published = [events.admissions.value.deserialize(payload) for payload in payloads("admissions")]
    assert published == [Admitted("A-1", "P-1", "A1"), Discharged("A-1", "A1")]


def test_a_move_frees_one_bed_and_takes_another() -> None:
    admit("A-1", ANA)
    for _ in range(2):
        move("A-1", "B2")
    assert admit("A-2", replace(ANA, patient="P-2")) == "A1"
    discharge("A-1")

    _, moved_out, moved_in, _, discharged = map(events.admissions.value.deserialize, payloads("admissions"))
    assert (moved_out, moved_in) == (MovedOut("A-1", "A1"), MovedIn("A-1", "B2"))
    assert discharged == Discharged("A-1", "B2")


@pytest.mark.parametrize("bed", ["A2", "Z9"])
def test_a_patient_only_moves_to_a_free_bed(bed: str) -> None:
    admit("A-1", ANA)
    admit("A-2", replace(ANA, patient="P-2"))
    with pytest.raises(HTTPException, match="isn't free"):
        move("A-1", bed)


def test_repeating_an_admission_corrects_the_name() -> None:
    for name in ("Ana Gracia", "Ana García", "Ana García"):
        admit("A-1", replace(ANA, name=name))
    names = [events.patients.value.deserialize(payload).name for payload in payloads("patients")]
    assert names == ["Ana Gracia", "Ana García"]


def test_a_former_patient_is_not_overwritten_by_someone_with_another_birth_date() -> None:
    admit("A-1", ANA)
    discharge("A-1")
    with pytest.raises(HTTPException, match="another date of birth"):
        admit("A-2", Arrival("P-1", "Li Wei", date(1990, 1, 1)))
    assert admit("A-2", replace(ANA, name="Ana García Ruiz")) == "A1"


def test_an_admission_that_has_ended_cannot_be_repeated() -> None:
    admit("A-1", ANA)
    discharge("A-1")
    with pytest.raises(HTTPException, match="has ended"):
        admit("A-1", ANA)


def test_erasing_an_unknown_patient_fails() -> None:
    with pytest.raises(HTTPException, match="404"):
        erase("P-1")


@pytest.mark.parametrize("born", ["2999-01-01", "0080-05-17"])
def test_an_impossible_birth_date_is_rejected(born: str) -> None:
    with pytest.raises(ValidationError):
        TypeAdapter(Arrival).validate_python({**vars(ANA), "born": born})


def test_a_rejected_admission_publishes_no_event() -> None:
    for bed in BEDS:
        admit(bed, replace(ANA, patient=bed))
    with pytest.raises(HTTPException, match="All beds are taken"):
        admit("one more", ANA)
    assert len(payloads("admissions")) == len(BEDS)


def test_an_erased_patient_leaves_only_a_tombstone() -> None:
    admit("A-1", ANA)
    assert [erase("P-1"), erase("P-1")] == [True, False]
    assert payloads("patients") == [None]


def test_repeating_an_admission_does_not_restore_an_erased_name() -> None:
    admit("A-1", ANA)
    erase("P-1")
    with pytest.raises(HTTPException, match="was erased"):
        admit("A-1", ANA)
    assert payloads("patients") == [None]


@pytest.mark.parametrize(("admission", "patient"), [("A-1", "P-2"), ("A-2", "P-1")])
def test_reusing_an_admission_id_or_admitting_a_patient_twice_is_rejected(
    admission: str, patient: str
) -> None:
    admit("A-1", ANA)
    with pytest.raises(HTTPException, match="409"):
        admit(admission, replace(ANA, patient=patient))


def test_prescribing_for_an_unknown_admission_fails() -> None:
    with pytest.raises(HTTPException, match="404"):
        prescribe("A-1", "insulin")


@pytest.mark.parametrize("field", ["patient", "name"])
@pytest.mark.parametrize("text", ["", "  ", "a\0", "a" * 201])
def test_invalid_input_never_reaches_the_outbox(field: str, text: str) -> None:
    with pytest.raises(ValidationError):
        TypeAdapter(Arrival).validate_python({**vars(ANA), field: text})


def test_patients_who_arrive_at_the_same_time_all_get_a_bed() -> None:
    with ThreadPoolExecutor(len(BEDS)) as threads:
        assert sorted(threads.map(lambda id_: admit(id_, replace(ANA, patient=id_)), BEDS)) == BEDS


def test_prescribing_after_discharge_fails() -> None:
    admit("A-1", ANA)
    prescribe("A-1", "insulin")
    discharge("A-1")
    prescribe("A-1", "insulin")  # a repeat
    with pytest.raises(HTTPException, match="409"):
        prescribe("A-1", "heparin")


@pytest.mark.parametrize("name", [rb'"\ud800"', b"NaN", b"1e999"])
def test_input_that_cannot_be_echoed_as_json_is_also_rejected(name: bytes) -> None:
    headers = [(b"host", b"localhost"), (b"content-type", b"application/json")]
    request = {
        "type": "http",
        "method": "PUT",
        "path": "/admissions/1",
        "query_string": b"",
        "headers": headers,
    }
    sent: list[Any] = []

    async def receive() -> dict[str, Any]:
        return {"type": "http.request", "body": b'{"patient": "1", "born": "2000-01-01", "name": %b}' % name}

    async def send(message: Any) -> None:
        sent.append(message)

    asyncio.run(app(request, receive, send))
    assert sent[0]["status"] == 422


def test_outbox_rows_are_kept_for_a_day_after_they_are_sent(cluster: Kafka) -> None:
    admit("A-1", ANA)  # rows 1 and 2
    discharge("A-1")  # row 3
    with Producer(bootstrap_servers=cluster.bootstrap) as connect:
        connect.send("admissions", key="A1", headers=[("id", b"2")])
    [record] = cluster.read("admissions", 1)
    for now_s, kept in [(0, [1, 2, 3]), (SENT_KEPT_S, [1, 2, 3]), (SENT_KEPT_S + 1, [1, 3])]:
        prune_outbox(record, now_s)
        with database.connect() as connection:
            assert list(connection.scalars(outbox.select())) == kept


def test_patients_are_admitted_even_if_kafka_is_down_at_startup(monkeypatch: pytest.MonkeyPatch) -> None:
    async def start_and_admit() -> str:
        async with app.router.lifespan_context(app):
            return admit("A-1", ANA)

    monkeypatch.setitem(settings.KAFKA, "bootstrap.servers", "127.0.0.1:1")
    assert asyncio.run(start_and_admit()) == "A1"

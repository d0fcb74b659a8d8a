from collections.abc import Iterator
from datetime import date

import pytest
from fastapi import HTTPException

from hospital import events
from hospital.events import Admitted, Discharged
from hospital.services.admissions import BEDS, Arrival, admit, database, discharge, erase, outbox, tables

ANA = Arrival("P-1", "Ana García", date(1980, 2, 3))


@pytest.fixture(autouse=True)
def empty_database() -> Iterator[None]:
    tables.create_all(database)
    events.patients.register_blocking()
    events.admissions.register_blocking()
    yield
    database.dispose()


def payloads(topic: str) -> list[bytes | None]:
    with database.connect() as connection:
        return [row.payload for row in connection.execute(outbox.select()) if row.topic == topic]


def test_repeated_requests_make_one_event_each() -> None:
    assert admit("A-1", ANA) == admit("A-1", ANA) == "A1"
    discharge("A-1")
    discharge("A-1")
    published = [events.admissions.value.deserialize(each) for each in payloads("admissions")]
    assert published == [Admitted("A-1", "P-1", "A1"), Discharged("A-1", "A1")]


def test_a_refused_admission_makes_no_event() -> None:
    for bed in BEDS:
        admit(bed, ANA)
    with pytest.raises(HTTPException, match="All beds are taken"):
        admit("one more", ANA)
    assert len(payloads("admissions")) == len(BEDS)


def test_an_erased_patient_leaves_only_a_tombstone() -> None:
    admit("A-1", ANA)
    erase("P-1")
    assert payloads("patients") == [None]

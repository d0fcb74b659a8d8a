"""Admissions: a database-backed web service, and the source of most events.

Requests never wait for Kafka. Instead, each event is written to the `outbox` table in the same transaction as
the rows that it describes, and Connect copies that table to the topics. This makes a row and its event
atomic, and means that patients can be admitted while Kafka is down.

In the background, the service consumes its own topics to learn which outbox rows are safe to delete.
"""

import os
import time
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager
from dataclasses import dataclass
from datetime import date
from typing import Annotated, Any, Final, TypeVar

import sqlalchemy as sql
from fastapi import FastAPI, HTTPException, Request
from fastapi.exceptions import RequestValidationError
from fastapi.middleware.cors import CORSMiddleware
from fastapi.middleware.trustedhost import TrustedHostMiddleware
from fastapi.responses import JSONResponse
from pydantic import AfterValidator, StringConstraints

from hospital import events
from hospital.events import Admitted, Discharged, MovedIn, MovedOut, Patient, Prescribed
from hospital.settings import BOARD_ORIGINS, HOST_NAMES, KAFKA
from ottla.client import Consumer, ConsumerRecord, Supervisor, Topic

Event = TypeVar("Event")
BEDS: Final = [f"{ward}{number}" for ward in "AB" for number in range(1, 7)]
SENT_KEPT_S: Final = 86_400
"""Sent rows stay in the outbox for a day, so that they can be resent if Kafka is restored from a backup."""

# Validate all input up front, because a single event that is too large for Kafka would block the whole
# outbox.
Id = Annotated[str, StringConstraints(pattern=r"^[A-Za-z0-9][A-Za-z0-9 ._-]*$", max_length=64)]
Name = Annotated[str, StringConstraints(strip_whitespace=True, pattern=r"^\P{Cc}+$", max_length=200)]

tables = sql.MetaData()
patients = sql.Table(
    "patients",
    tables,
    sql.Column("id", sql.Text, primary_key=True),
    sql.Column("name", sql.Text),
    sql.Column("born", sql.Date),
)
stays = sql.Table(
    "stays",
    tables,
    sql.Column("id", sql.Text, primary_key=True),
    sql.Column("patient", sql.Text),
    sql.Column("bed", sql.Text),  # the first one
    sql.Column("taken_bed", sql.Text, unique=True),  # null once the patient is discharged
    sql.Column("admitted_s", sql.Float),
)
prescriptions = sql.Table("prescriptions", tables, sql.Column("id", sql.Text, primary_key=True))
outbox = sql.Table(
    "outbox",
    tables,
    sql.Column("id", sql.Integer, primary_key=True),
    sql.Column("topic", sql.Text),
    sql.Column("key", sql.Text),
    sql.Column("payload", sql.LargeBinary),
    sqlite_autoincrement=True,  # never reuse an id, because Connect only polls for higher ones
)
# This is a separate table because change data capture expects outbox rows never to change.
sent = sql.Table(
    "sent",
    tables,
    sql.Column("id", sql.Integer, primary_key=True),  # the outbox row's id
    sql.Column("sent_s", sql.Float, index=True),
)
IS_CURRENT: Final = stays.c.taken_bed.is_not(None)
database = sql.create_engine(os.environ.get("DATABASE_URL", "sqlite:///admissions.db"), hide_parameters=True)


@sql.event.listens_for(database, "connect")
def configure(connection: Any, _: object) -> None:
    if database.name == "sqlite":  # let Connect read while we write, and overwrite deleted data
        connection.executescript("PRAGMA journal_mode = WAL; PRAGMA secure_delete = ON")


@contextmanager
def transaction() -> Iterator[sql.Connection]:
    """Open an exclusive transaction, so that whatever a request reads is still true when it commits."""
    with database.begin() as connection:
        is_sqlite = database.name == "sqlite"
        connection.exec_driver_sql("BEGIN IMMEDIATE" if is_sqlite else "LOCK stays IN EXCLUSIVE MODE")
        yield connection


def check_birth_date(born: date) -> date:
    if not date(1900, 1, 1) <= born <= date.today():  # noqa: DTZ011  # the ward's own date
        raise ValueError("It must be between 1900 and today.")
    return born


@dataclass
class Arrival:
    patient: Id
    name: Name
    born: Annotated[date, AfterValidator(check_birth_date)]


@asynccontextmanager
async def lifespan(_: FastAPI) -> AsyncIterator[dict[str, Supervisor]]:
    tables.create_all(database)
    topics = (events.patients, events.admissions, events.prescriptions)
    for topic in topics:
        await topic.register()

    consumer = Consumer([topic.name for topic in topics], properties=KAFKA, group_id="admissions")
    await consumer.start(wait=False)  # Kafka may be down

    supervisor = Supervisor()
    supervisor.add(consumer, lambda: consumer.process(lambda record: prune_outbox(record, time.time())))
    async with supervisor:
        yield {"supervisor": supervisor}
    database.dispose()


app = FastAPI(title="Admissions", lifespan=lifespan, docs_url=None, redoc_url=None)
app.add_middleware(TrustedHostMiddleware, allowed_hosts=HOST_NAMES)
# The board's forms call this service from the browser. No other site may.
app.add_middleware(CORSMiddleware, allow_origins=BOARD_ORIGINS, allow_methods=["PUT"])


@app.exception_handler(RequestValidationError)
def refuse(_: Request, error: RequestValidationError) -> JSONResponse:
    """Reject invalid input. FastAPI's default response echoes the input, which fails for values like NaN."""
    problems = [{key: problem[key] for key in ("type", "loc", "msg")} for problem in error.errors()]
    return JSONResponse({"detail": problems}, 422)


@app.put("/admissions/{admission}")
def admit(admission: Id, arrival: Arrival) -> str:
    """Assign a bed to a patient and return the bed. The caller chooses the id, so retrying is safe.

    Repeating the request with another name or birth date corrects them.
    """
    with transaction() as connection:
        known = find_patient(connection, arrival.patient)
        if existing := find_stay(connection, admission):
            if existing.patient != arrival.patient:
                raise HTTPException(409, "This id belongs to the admission of another patient.")
            if not existing.taken_bed:
                raise HTTPException(409, "This admission has ended. Choose a new id.")
            if not known:
                raise HTTPException(409, "This patient's name was erased.")
            save_patient(connection, arrival)
            return str(existing.taken_bed)

        taken = taken_beds(connection)
        if arrival.patient in taken.values():
            raise HTTPException(409, "This patient has a bed already.")
        if known and known.born != arrival.born:  # probably a mistyped id
            raise HTTPException(409, "This id belongs to a patient with another date of birth.")
        if not (bed := next((bed for bed in BEDS if bed not in taken), None)):
            raise HTTPException(409, "All beds are taken.")

        stay = {
            "id": admission,
            "patient": arrival.patient,
            "bed": bed,
            "taken_bed": bed,
            "admitted_s": time.time(),
        }
        connection.execute(stays.insert().values(stay))
        save_patient(connection, arrival)
        publish(connection, events.admissions, bed, Admitted(admission, arrival.patient, bed))
    return bed


@app.put("/admissions/{admission}/beds/{bed}")
def move(admission: Id, bed: Id) -> None:
    with transaction() as connection:
        if (old_bed := require_bed(connection, admission)) == bed:
            return
        if bed not in BEDS or bed in taken_beds(connection):
            raise HTTPException(409, "This bed isn't free.")

        connection.execute(stays.update().where(stays.c.id == admission).values(taken_bed=bed))
        publish(connection, events.admissions, old_bed, MovedOut(admission, old_bed))
        publish(connection, events.admissions, bed, MovedIn(admission, bed))


@app.put("/admissions/{admission}/discharge")
def discharge(admission: Id) -> bool:
    """Discharge a patient, and return whether that is new. Retrying is safe."""
    with transaction() as connection:
        if bed := require_stay(connection, admission).taken_bed:
            connection.execute(stays.update().where(stays.c.id == admission).values(taken_bed=None))
            publish(connection, events.admissions, bed, Discharged(admission, bed))
    return bed is not None


@app.put("/admissions/{admission}/prescriptions/{drug}")
def prescribe(admission: Id, drug: Id) -> bool:
    """Prescribe a drug, and return whether that is new. Retrying is safe."""
    event = Prescribed(f"{admission}/{drug}", admission, drug)
    with transaction() as connection:
        if connection.scalar(prescriptions.select().where(prescriptions.c.id == event.prescription)):
            return False

        require_bed(connection, admission)
        connection.execute(prescriptions.insert().values(id=event.prescription))
        publish(connection, events.prescriptions, admission, event)
    return True


@app.get("/admissions")
def list_admissions(current: bool = False) -> list[dict[str, Any]]:
    query = stays.select().where(IS_CURRENT) if current else stays.select()
    with database.connect() as connection:
        return [row._asdict() for row in connection.execute(query.order_by(stays.c.admitted_s))]


@app.delete("/patients/{patient}")
def erase(patient: Id) -> bool:
    """Delete a patient's name here, and tell all services to do the same.

    Returns whether the name was still here.
    """
    with transaction() as connection:
        if not connection.scalar(stays.select().where(stays.c.patient == patient)):
            raise HTTPException(404, "There is no such patient.")
        deleted = connection.execute(patients.delete().where(patients.c.id == patient)).rowcount
        connection.execute(
            outbox.delete().where(outbox.c.topic == events.patients.name, outbox.c.key == patient)
        )
        publish(connection, events.patients, patient, None)

    if database.name == "sqlite":
        with database.connect() as connection:
            # The WAL still contains the old pages.
            connection.exec_driver_sql("PRAGMA wal_checkpoint(TRUNCATE)")
    return deleted > 0


@app.get("/outbox/health")
async def outbox_health(request: Request) -> JSONResponse:
    """Report whether the outbox is being pruned. Admitting patients doesn't depend on this."""
    health = request.state.supervisor.health
    return JSONResponse(str(health), 200 if health.is_ready else 503)


def find_patient(connection: sql.Connection, patient: str) -> sql.Row[Any] | None:
    return connection.execute(patients.select().where(patients.c.id == patient)).first()


def find_stay(connection: sql.Connection, admission: str) -> sql.Row[Any] | None:
    return connection.execute(stays.select().where(stays.c.id == admission)).first()


def require_stay(connection: sql.Connection, admission: str) -> sql.Row[Any]:
    if not (stay := find_stay(connection, admission)):
        raise HTTPException(404, "There is no such admission.")
    return stay


def require_bed(connection: sql.Connection, admission: str) -> str:
    if not (bed := require_stay(connection, admission).taken_bed):
        raise HTTPException(409, "This patient was discharged.")
    return str(bed)


def taken_beds(connection: sql.Connection) -> dict[str, str]:
    """Return the patient in each occupied bed."""
    return {stay.taken_bed: stay.patient for stay in connection.execute(stays.select().where(IS_CURRENT))}


def save_patient(connection: sql.Connection, arrival: Arrival) -> None:
    row = (arrival.patient, arrival.name, arrival.born)
    if find_patient(connection, arrival.patient) != row:
        connection.execute(patients.delete().where(patients.c.id == arrival.patient))
        connection.execute(patients.insert().values(row))
        publish(connection, events.patients, arrival.patient, Patient(arrival.name, arrival.born))


def publish(connection: sql.Connection, topic: Topic[str, Event], key: str, event: Event) -> None:
    payload, _ = topic.serialize(event, key)
    connection.execute(outbox.insert().values(topic=topic.name, key=key, payload=payload))


def prune_outbox(record: ConsumerRecord[bytes | None, bytes | None], now_s: float) -> None:
    """Mark this record's outbox row as sent, and delete the rows that were sent more than a day ago.

    Pruning by a row's age alone would be unsafe: after a long Connect outage, old rows may still be unsent.
    """
    row_id = record.header("id") or ""  # set by the connector
    if record.key is None or not row_id.isdecimal():
        return

    arrived = sql.select(outbox.c.id, sql.literal(now_s)).where(
        outbox.c.topic == record.topic,
        outbox.c.key == record.key.decode(errors="replace"),
        outbox.c.id <= int(row_id),  # compaction may have removed earlier records with this key
        ~sql.exists().where(sent.c.id == outbox.c.id),
    )

    has_expired = sent.c.sent_s < now_s - SENT_KEPT_S
    with transaction() as connection:
        connection.execute(sent.insert().from_select(["id", "sent_s"], arrived))
        connection.execute(outbox.delete().where(outbox.c.id.in_(sql.select(sent.c.id).where(has_expired))))
        connection.execute(sent.delete().where(has_expired))

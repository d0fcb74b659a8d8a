"""The events and their topics, which are all that the services know about each other.

Only `Patient` contains a name. Every other event refers to an id, so erasing a person affects just one topic.
"""

from dataclasses import dataclass
from datetime import date
from typing import Annotated, Literal

from msgspec import Meta

from hospital.settings import registry
from ottla.client import Topic, nullable
from ottla.client.schemas import JsonSchema, OneOf

# These limits are part of the schema, so out-of-range numbers can't be written or read.
PerMinute = Annotated[int, Meta(ge=0, le=400)]
Cents = Annotated[int, Meta(ge=0, le=10**12)]


@dataclass
class Patient:
    name: str
    born: date


@dataclass
class Admitted:
    admission: str
    patient: str
    bed: str


@dataclass
class Discharged:
    admission: str
    bed: str


@dataclass
class MovedOut:
    admission: str
    bed: str


@dataclass
class MovedIn:
    admission: str
    bed: str


@dataclass
class Pulse:
    admission: str
    per_minute: PerMinute


@dataclass
class Alert:
    admission: str
    kind: Literal["no pulse", "slow pulse", "fast pulse", "no signal"]
    text: str


@dataclass
class LabResult:
    admission: str
    test: str
    value: str
    is_abnormal: bool


@dataclass
class Prescribed:
    prescription: str
    admission: str
    drug: str


@dataclass
class Dispensed:
    prescription: str
    admission: str
    drug: str
    pharmacy: str


@dataclass
class OutOfStock:
    prescription: str
    admission: str
    drug: str


@dataclass
class Bill:
    admission: str
    cents: Cents


BedEvent = Admitted | MovedOut | MovedIn | Discharged

# Keyed by patient id. A null value erases the patient.
patients = Topic("patients", key=str, value=nullable(JsonSchema(registry, Patient)))

# Keyed by bed, so that consumers always see a bed being freed before it is taken again. A move therefore
# has one event for each bed.
admissions: Topic[str, BedEvent] = Topic(
    "admissions",
    key=str,
    value=OneOf(
        JsonSchema(registry, Admitted, subject_strategy="topic_record"),
        JsonSchema(registry, MovedOut, subject_strategy="topic_record"),
        JsonSchema(registry, MovedIn, subject_strategy="topic_record"),
        JsonSchema(registry, Discharged, subject_strategy="topic_record"),
    ),
)
pulses = Topic("pulses", key=str, value=JsonSchema(registry, Pulse))
alerts = Topic("alerts", key=str, value=JsonSchema(registry, Alert))

# The remaining topics are keyed by admission id.
lab_results = Topic("lab-results", key=str, value=JsonSchema(registry, LabResult))
prescriptions = Topic("prescriptions", key=str, value=JsonSchema(registry, Prescribed))
dispensed = Topic(
    "dispensed",
    key=str,
    value=OneOf(
        JsonSchema(registry, Dispensed, subject_strategy="topic_record"),
        JsonSchema(registry, OutOfStock, subject_strategy="topic_record"),
    ),
)
bills = Topic("bills", key=str, value=JsonSchema(registry, Bill))

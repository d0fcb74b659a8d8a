"""Sample records for the application benchmarks, with ten fields and some Spanish text."""

import json
from dataclasses import dataclass
from typing import get_type_hints

WARDS = 20
PULSE = 72


@dataclass
class Reading:
    """A patient's vital signs."""

    id: int
    patient: str
    name: str
    ward: str
    bed: int
    pulse: int
    oxygen: int
    temperature: float
    is_alarm: bool
    note: str


def _field_types(names: dict[type, str]) -> dict[str, str]:
    return {field: names[type_] for field, type_ in get_type_hints(Reading).items()}


_AVRO_TYPES = _field_types({int: "long", float: "double", bool: "boolean", str: "string"})
_AVRO_FIELDS = [{"name": field, "type": type_} for field, type_ in _AVRO_TYPES.items()]
AVRO_SCHEMA = json.dumps({"type": "record", "name": "Reading", "fields": _AVRO_FIELDS})
SQL_TYPES = _field_types({int: "bigint", float: "float8", bool: "boolean", str: "text"})
CREATE_TABLE = f"create table readings ({', '.join(map(' '.join, SQL_TYPES.items()))}, primary key (id))"


def reading(number: int) -> Reading:
    """Return a reading for one of 1,000 patients. Consecutive readings are from different wards."""
    return Reading(
        id=number,
        patient=f"patient-{number % 1_000}",
        name="María José Muñoz Ibáñez",
        ward=f"planta-{number % WARDS}",
        bed=number % 1_000,
        pulse=PULSE,
        oxygen=97,
        temperature=36.8,
        is_alarm=False,
        note="Pasó la noche sin dolor. Próxima revisión mañana.",
    )

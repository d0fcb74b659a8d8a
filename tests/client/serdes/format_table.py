"""Examples for every row of the format table, and the wrappers that must not change their bytes."""

import sys
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from datetime import date
from decimal import Decimal
from enum import Enum, IntEnum, IntFlag, StrEnum
from itertools import product
from typing import Annotated, Any, Literal, NamedTuple, NewType, TypeVar
from uuid import UUID

from msgspec import Meta
from pydantic import BaseModel
from typing_extensions import TypeAliasType

T = TypeVar("T")
PatientId = NewType("PatientId", str)
StaffId = NewType("StaffId", str)
Bed = NewType("Bed", int)
Blood = Enum("Blood", {"A": "a", "B": "b"})
Ward = StrEnum("Ward", {"ICU": "icu"})
Floor = Enum("Floor", {"BASEMENT": -1, "FIRST": 1})
Triage = IntEnum("Triage", {"URGENT": 2})
Access = IntFlag("Access", {"READ": 1, "WRITE": 2})
ID = UUID("00AB4567-E89B-12D3-A456-426614174000")


@dataclass
class Admitted:
    patient: PatientId
    bed: Bed
    blood: Blood


@dataclass
class Discharged:
    visit: UUID


class Dose(BaseModel):
    mg: float


class Note(BaseModel):
    text: str


class Example(NamedTuple):
    type_: Any
    value: Any
    encoded: bytes
    in_java: str | None = None
    """The same value as input for `Serialize.java`. Kafka has no serializer for JSON."""


def _text(type_: Any, value: Any, text: str) -> Example:
    return Example(type_, value, text.encode(), f"String:{text}")


def _long(type_: Any, value: Any, number: int) -> Example:
    return Example(type_, value, number.to_bytes(8, signed=True), f"Long:{number}")


EXAMPLES = [
    _text(str, 'ñ"🩺', 'ñ"🩺'),
    _text(str, "", ""),
    _text(Annotated[str, Meta(pattern="^p")], "p4", "p4"),
    _text(Blood, Blood.A, "a"),
    _text(Ward, Ward.ICU, "icu"),
    _text(Literal["in", "out"], "out", "out"),
    _text(Literal[Blood.B, "unknown"], Blood.B, "b"),
    _text(PatientId | StaffId, "p4", "p4"),
    _text(Blood | Ward | Literal["unknown"], Ward.ICU, "icu"),
    _text(str | Blood, Blood.A, "a"),
    _text(str | Blood, "other", "other"),
    Example(UUID, ID, b"00ab4567-e89b-12d3-a456-426614174000", f"UUID:{str(ID).upper()}"),
    *(_long(int, number, number) for number in (0, -(2**63), 2**63 - 1)),
    _long(Annotated[int, Meta(gt=0)], 72, 72),
    _long(Floor, Floor.BASEMENT, -1),
    _long(Triage, Triage.URGENT, 2),
    _long(Access, Access.READ | Access.WRITE, 3),
    _long(Literal[0, 1], 0, 0),
    _long(Bed | int, 7, 7),
    _long(Floor | Triage | Literal[9], Triage.URGENT, 2),
    Example(bytes, b"\x00\xff", b"\x00\xff", "ByteArray:00ff"),
    Example(Annotated[bytes, Meta(max_length=1)], b"\xff", b"\xff", "ByteArray:ff"),
    Example(bool, True, b"true"),
    Example(int | bool, 1, b"1"),
    Example(float, 36.5, b"36.5"),
    Example(int | float, 72, b"72"),
    Example(PatientId | Bed, "p4", b'"p4"'),
    Example(Literal["a", 1], "a", b'"a"'),
    Example(Decimal, Decimal("0.10"), b'"0.10"'),
    Example(date, date(2026, 1, 2), b'"2026-01-02"'),
    Example(tuple[PatientId, Bed, bytes], ("p4", 7, b"\xff"), b'["p4",7,"/w=="]'),
    Example(Admitted, Admitted(PatientId("p4"), Bed(7), Blood.A), b'{"patient":"p4","bed":7,"blood":"a"}'),
    Example(Admitted | Discharged, Discharged(ID), f'{{"type":"Discharged","visit":"{ID}"}}'.encode()),
    Example(Dose, Dose(mg=0.5), b'{"mg":0.5}'),
    Example(Dose | Note, Note(text="a"), b'{"text":"a"}'),
]


def _defined_by(statement: str) -> Callable[[Any], Any]:
    """Return a function that wraps a type by running `statement`, which Python 3.11 may not parse."""

    def wrap(type_: Any) -> Any:
        names = {"NewType": NewType, "Annotated": Annotated, "TypeAliasType": TypeAliasType}
        scope = {**names, "T": T, "Inner": type_}
        exec(statement, scope)
        return scope["Outer"]

    return wrap


_STATEMENTS = [
    "Outer = NewType('Outer', Inner)",
    "Outer = Annotated[Inner, 'a comment']",
    "Outer = TypeAliasType('Outer', Inner)",
    "Outer = TypeAliasType('Same', T, type_params=(T,))[Inner]",
]
if sys.version_info >= (3, 12):
    _STATEMENTS += [
        "type Outer = Inner",
        "type Second[A, B] = Annotated[B, 'a comment']; Outer = Second[float, Inner]",
    ]
WRAPPERS = [_defined_by(statement) for statement in _STATEMENTS]


def spellings(type_: Any) -> Iterator[Any]:
    """Yield a type by itself, inside each wrapper, inside each pair of wrappers, and inside all of them."""
    yield type_
    yield from (wrap(type_) for wrap in WRAPPERS)
    yield from (outer(inner(type_)) for outer, inner in product(WRAPPERS, repeat=2))
    yield in_all_wrappers(type_)


def in_all_wrappers(type_: Any) -> Any:
    for wrap in WRAPPERS:
        type_ = wrap(type_)
    return type_

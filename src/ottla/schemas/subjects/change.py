"""The return type of registry commands, and the read-only check that they all share."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Generic, TypeVar

from ottla.schemas.errors import Code, Refusal
from ottla.schemas.subjects.records import Record
from ottla.schemas.subjects.state import State

Result = TypeVar("Result")


@dataclass(frozen=True)
class SubjectChange(Generic[Result]):
    """A command's result, together with the records that must be written to carry it out.

    The result is valid once all records are committed, unless another record was written in between.
    """

    result: Result
    records: Sequence[Record] = ()


def check_writable(state: State, subject: str | None) -> None:
    """Check that the subject is not in read-only mode. Raises Refusal."""
    if state.mode(subject).startswith("READONLY"):
        owner = "The registry" if subject is None else f"Subject {subject}"
        raise Refusal(Code.NOT_PERMITTED, f"{owner} is in read-only mode")

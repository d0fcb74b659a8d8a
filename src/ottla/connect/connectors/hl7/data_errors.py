"""Turns the errors of the HL7 parser into Connect's."""

from collections.abc import Iterator
from contextlib import contextmanager

from ottla.connect.api.errors import DataError
from ottla.schemas.hl7.errors import Hl7Error


@contextmanager
def as_data_error() -> Iterator[None]:
    """For work with one record, which must fail only that record."""
    try:
        yield
    except Hl7Error as error:
        raise DataError(str(error)) from None

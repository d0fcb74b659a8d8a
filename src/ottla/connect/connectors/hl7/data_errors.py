"""Translates HL7 parser errors into Connect errors."""

from collections.abc import Iterator
from contextlib import contextmanager

from ottla.connect.api.errors import DataError
from ottla.schemas.hl7.errors import Hl7Error


@contextmanager
def as_data_error() -> Iterator[None]:
    """Convert Hl7Error to DataError, so that only the current record fails."""
    try:
        yield
    except Hl7Error as error:
        raise DataError(str(error)) from None

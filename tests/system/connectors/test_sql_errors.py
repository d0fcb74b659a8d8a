"""Tests that database error messages, which can quote a row, never reach the status or the log."""

import psycopg
import pytest
from sqlalchemy.exc import DBAPIError

from ottla.connect import DataError
from ottla.connect.connectors.sql.errors import translated
from tests.support.postgres import Database

pytestmark = pytest.mark.needs("postgres")


@pytest.mark.parametrize("condition", ["insufficient_privilege", "undefined_column", "raise_exception"])
def test_a_trigger_error_fails_only_its_row_and_its_message_is_not_quoted(
    database: Database, condition: str
) -> None:
    with pytest.raises(psycopg.Error) as raised:
        database.execute(f"DO $$ BEGIN RAISE {condition} USING MESSAGE = 'no consent of Jane Doe'; END $$")
    error = translated(DBAPIError("", None, raised.value), "postgresql")
    assert isinstance(error, DataError)
    assert "Jane" not in str(error)

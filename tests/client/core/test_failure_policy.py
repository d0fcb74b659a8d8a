"""Tests for the failure policy: wait out outages, retry other errors, then give up on the record."""

import errno
import socket
import ssl
from email.message import Message
from io import BytesIO
from types import SimpleNamespace
from typing import Any
from urllib.error import HTTPError, URLError

import pytest
from botocore.exceptions import ClientError

from ottla.client import ApiError, CallTimedOut, ErrorCode, RegistryError
from ottla.client.core.failure_policy import NOT_FAILED, Action, FailurePolicy, SkippedByOperator


def error_of(path: str, *args: object, cause: Exception | None = None, **attributes: object) -> Any:
    module, _, name = path.rpartition(".")
    error = type(name, (Exception,), {"__module__": module, **attributes})(*args)
    error.__cause__ = cause
    return error


def boto3_error(status: int) -> Any:
    return ClientError({"ResponseMetadata": {"HTTPStatusCode": status}}, "PutObject")


@pytest.mark.parametrize(
    "error",
    [
        ConnectionRefusedError(),
        socket.gaierror(),
        OSError(errno.EHOSTUNREACH, "No route to host"),
        ExceptionGroup("tasks", [ConnectionResetError()]),
        CallTimedOut(),
        ApiError(ErrorCode.NOT_ENOUGH_REPLICAS),
        RegistryError("down", is_temporary=True),
        error_of("psycopg.errors.AdminShutdown", sqlstate="57P01"),
        error_of("django.db.utils.OperationalError", cause=error_of("psycopg2.OperationalError")),
        error_of("sqlalchemy.exc.PendingRollbackError", "Can't reconnect (sqlalche.me/e/21/8s2b)"),
        error_of("sqlalchemy.exc.PendingRollbackError", "AdminShutdown (sqlalche.me/e/21/e3q8)"),
        error_of("pymysql.err.OperationalError", 2003),
        error_of("sqlite3.OperationalError", sqlite_errorname="SQLITE_BUSY"),
        error_of("redis.exceptions.ConnectionError"),
        error_of("aiohttp.ClientResponseError", status=503),
        error_of("psycopg.errors.SerializationFailure", sqlstate="40001"),
        error_of("psycopg2.errors.DeadlockDetected", pgcode="40P01"),
        error_of(
            "sqlalchemy.exc.DBAPIError", cause=error_of("asyncpg.DeadlockDetectedError", sqlstate="40P01")
        ),
        error_of("pymysql.err.OperationalError", 1213),
        error_of("MySQLdb.OperationalError", 1213),
        error_of("pymysql.err.OperationalError", 1927),
        boto3_error(503),
        URLError(ssl.SSLEOFError()),
        error_of("requests.exceptions.RetryError", "ResponseError('too many 503 error responses')"),
    ],
    ids=repr,
)
def test_an_unavailable_system_is_an_outage(error: Exception) -> None:
    assert FailurePolicy().is_outage(error)


@pytest.mark.parametrize(
    "error",
    [
        FileNotFoundError(),
        TimeoutError(),
        ApiError(ErrorCode.MESSAGE_TOO_LARGE),
        RegistryError("incompatible", error_code=409),
        error_of("psycopg.OperationalError", sqlstate="54000"),
        error_of("sqlalchemy.exc.OperationalError", cause=error_of("sqlite3.OperationalError")),
        error_of("psycopg.OperationalError", "number of parameters must be between 0 and 65535"),
        error_of("sqlalchemy.exc.PendingRollbackError", "UniqueViolation (sqlalche.me/e/21/gkpj)"),
        error_of("pymysql.err.OperationalError", 1054),
        error_of("psycopg.errors.TransactionIntegrityConstraintViolation", sqlstate="40002"),
        boto3_error(500),
        error_of("aiohttp.ClientResponseError", status=500),
        error_of("requests.exceptions.RetryError", "ResponseError('too many 500 error responses')"),
    ],
    ids=repr,
)
def test_an_error_that_a_record_can_cause_is_not_an_outage(error: Exception) -> None:
    assert not FailurePolicy().is_outage(error)


def test_outages_do_not_count_as_attempts() -> None:
    policy = FailurePolicy([7])
    decision = NOT_FAILED
    steps = []
    for error in (ConnectionError(), ConnectionError(), KeyError(), ConnectionError(), KeyError()):
        decision = policy.decide(error, decision)
        steps.append(decision[:3])
    assert steps == [
        (Action.WAIT, 100, 0),
        (Action.WAIT, 200, 0),
        (Action.RETRY, 7, 1),
        (Action.WAIT, 100, 1),
        (Action.GIVE_UP, 0, 2),
    ]


def test_configured_outage_classes_extend_the_defaults() -> None:
    policy = FailurePolicy(outage_errors=[KeyError])
    assert policy.is_outage(KeyError())
    assert policy.is_outage(ConnectionError())


def test_an_outage_predicate_replaces_the_defaults_except_for_broker_errors() -> None:
    policy = FailurePolicy(outage_errors=lambda error: False)
    assert not policy.is_outage(ConnectionError())
    assert policy.is_outage(CallTimedOut())


def test_an_implicit_exception_context_does_not_count_as_a_cause() -> None:
    error = KeyError()
    error.__context__ = ConnectionError()
    assert not FailurePolicy().is_outage(error)


def test_the_reason_of_a_urllib_error_counts_as_its_cause() -> None:
    assert FailurePolicy().is_outage(URLError(ConnectionRefusedError()))


@pytest.mark.parametrize("error", [KeyError(), ConnectionError(), SkippedByOperator()], ids=repr)
def test_a_permanent_error_is_not_retried(error: Exception) -> None:
    policy = FailurePolicy(permanent_errors=[LookupError, ConnectionError])
    assert policy.decide(error).action is Action.GIVE_UP


def test_an_error_is_not_an_outage_if_the_predicate_raises() -> None:
    assert not FailurePolicy(outage_errors=lambda error: error.args[0] == 503).is_outage(KeyError())


@pytest.mark.parametrize("status", [400, 404, 429, 500, 502, 503, 504])
def test_http_429_502_and_503_are_outages_even_for_a_permanent_error_class(status: int) -> None:
    with HTTPError("http://lab", status, "", Message(), BytesIO()) as urllib_error:
        for error in (
            urllib_error,
            error_of("aiohttp.ClientResponseError", status=status),
            error_of("requests.HTTPError", response=SimpleNamespace(status_code=status)),
            boto3_error(status),
        ):
            decision = FailurePolicy(permanent_errors=[type(error)]).decide(error)
            assert decision.action is (Action.WAIT if status in (429, 502, 503) else Action.GIVE_UP)


def test_a_permanent_error_stays_permanent_if_only_its_cause_has_http_503() -> None:
    error = error_of("ward.UnknownPatient", cause=boto3_error(503))
    assert FailurePolicy(permanent_errors=[type(error)]).decide(error).action is Action.GIVE_UP


def test_permanent_errors_take_priority_over_outage_errors() -> None:
    policy = FailurePolicy(outage_errors=[Exception], permanent_errors=[KeyError])
    assert policy.decide(KeyError()).action is Action.GIVE_UP


def test_a_permanent_error_stays_permanent_if_its_attributes_raise() -> None:
    error = error_of("ward.Rejected", status=property(lambda _: 1 // 0))
    assert FailurePolicy(permanent_errors=[type(error)]).decide(error).action is Action.GIVE_UP

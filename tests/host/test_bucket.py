"""Tests for the failures that a bucket reports. `tests/system/object_stores` tests its users."""

import asyncio

import pytest
from obstore.exceptions import GenericError

from ottla.host.object_stores.failures import SettingNames, StoreFailure, explain
from ottla.host.object_stores.s3 import open_bucket
from tests.support.oracle.ports import free_ports
from tests.system.object_stores.amazon import BUCKET, SECRET, USER, Amazon, Reply, Stored, error

KEYS = {"access_key_id": USER, "secret_access_key": SECRET}


@pytest.fixture
def amazon():
    with Amazon() as server:
        yield server


def bucket_of(amazon: Amazon, retry_s: float = 0):
    return open_bucket(f"s3://{BUCKET}", {"endpoint": amazon.url, **KEYS}, retry_s=retry_s)


async def two_parts():
    yield b"new "
    yield b"data"


@pytest.mark.parametrize(
    ("text", "is_transient", "advice"),
    [
        (
            "status code: 503 Service Unavailable: <Code>SlowDown</Code>",
            True,
            "SlowDown. The server is limiting",
        ),
        ("status code: 400 Bad Request: <Code>RequestTimeout</Code>", True, "RequestTimeout"),
        ("status code: 403 Forbidden: <Code>RequestTimeTooSkewed</Code>", False, "clock"),
        ("status code: 403 Forbidden: <Code>SignatureDoesNotMatch</Code>", False, "AWS_SECRET_ACCESS_KEY"),
        ("status code: 400 Bad Request: <Code>KMS.DisabledException</Code>", False, "encryption key"),
        ("status code: 400: <Code>KeyTooLongError</Code>", False, "shorter prefix"),
        ("status code: 400 Bad Request: Use HTTPS", False, "status code: 400. Check AWS_ENDPOINT_URL"),
        ("Received redirect without LOCATION", False, "AWS_REGION"),
        ("Os {\n kind: ConnectionRefused,", True, "ConnectionRefused. Check AWS_ENDPOINT_URL"),
        ("error: InvalidCertificate(\n  UnknownIssuer,", False, "(UnknownIssuer). Check the certificate"),
        ("Unable to copy data to file: No space left on device (os error 28)", True, "Free some space"),
        ("a: File name too long (os error 36)", False, "shorter prefix"),
    ],
)
def test_the_advice_follows_the_cause_and_hides_the_key(text: str, is_transient: bool, advice: str) -> None:
    failure = explain(GenericError(f"GET https://host/private - {text}"), "s3://b", "list", SettingNames())
    assert failure.is_transient == is_transient
    assert advice in str(failure)
    assert "private -" not in str(failure)


def test_a_missing_bucket_is_not_mistaken_for_a_missing_object(amazon: Amazon) -> None:
    amazon.fault = lambda _: error(404, "NoSuchBucket")
    with pytest.raises(StoreFailure, match="create the bucket"):
        asyncio.run(bucket_of(amazon).get("segment"))


@pytest.mark.parametrize("code", ["InternalError", "ServiceUnavailable"])
def test_a_failed_upload_is_not_mistaken_for_the_object_that_it_should_replace(
    code: str, amazon: Amazon
) -> None:
    amazon.objects["segment"] = Stored(b"old data")
    amazon.fault = lambda request: error(200, code) if request.action.startswith("Complete") else None
    with pytest.raises(StoreFailure, match="problem of its own"):
        asyncio.run(bucket_of(amazon).put("segment", two_parts()))


@pytest.mark.parametrize("key", ["segment", "InternalError"])
def test_a_deletion_that_fails_inside_a_200_response_is_reported(key: str, amazon: Amazon) -> None:
    denied = f"<Error><Key>{key}</Key><Code>AccessDenied</Code><Message>No</Message></Error>"
    amazon.fault = lambda _: Reply(body=f"<DeleteResult>{denied}</DeleteResult>")
    with pytest.raises(StoreFailure, match="s3:DeleteObject"):
        asyncio.run(bucket_of(amazon).delete([key]))


def test_keys_may_contain_error_codes(amazon: Amazon) -> None:
    bucket = bucket_of(amazon)
    asyncio.run(bucket.put("SlowDown", two_parts()))
    assert asyncio.run(bucket.get("SlowDown")) == b"new data"
    asyncio.run(bucket.delete(["SlowDown"]))
    assert amazon.objects == {}


def test_retries_end_at_the_time_limit(amazon: Amazon) -> None:
    amazon.fault = lambda _: error(503, "SlowDown")
    with pytest.raises(StoreFailure, match="SlowDown"):
        asyncio.run(bucket_of(amazon, retry_s=0.1).get("segment"))


def test_missing_credentials_are_named(amazon: Amazon, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("AWS_METADATA_ENDPOINT", f"http://127.0.0.1:{free_ports(1)[0]}")
    for variable in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"):
        monkeypatch.delenv(variable, raising=False)
    with pytest.raises(StoreFailure, match="No credentials were found"):
        asyncio.run(open_bucket(f"s3://{BUCKET}", {"endpoint": amazon.url}, retry_s=0).get("segment"))

"""Tests for WebhookSource."""

import hmac
from decimal import Decimal

import pytest

from ottla.connect import ConfigException
from ottla.connect.connectors.http.webhook import WebhookSource
from ottla.testing import SourceDriver
from ottla.web.users import Credentials
from tests.connect.connectors.http.peers import keys, posting
from tests.support.oracle.ports import free_ports

SECRET = "0123456789abcdef"
SIGNATURE = "sha256=" + hmac.digest(b"s", b"{}", "sha256").hex()


@pytest.fixture
def port() -> int:
    return free_ports(1)[0]


def webhook(port: int, **named: object) -> SourceDriver:
    return SourceDriver(WebhookSource, keys(topic="events", port=port, **named))


def test_a_request_becomes_a_record_with_its_key_and_the_chosen_headers(port: int) -> None:
    with (
        webhook(port, path="/a/b", key_field="bed.id", copy_headers="x-event") as source,
        posting(
            port, b'{"bed": {"id": 7}, "mg": 1.50}', {"X-Event": "dose", "Cookie": "c"}, "/a/b"
        ) as status,
    ):
        (record,) = source.read(1)
        assert status() == 200
    assert (record.key, [each[:2] for each in record.headers]) == ("7", [("x-event", "dose")])
    assert record.value["mg"].as_tuple() == Decimal("1.50").as_tuple()


def test_the_sender_gets_no_success_response_unless_the_record_is_durable(port: int) -> None:
    with webhook(port, response_timeout_ms=10), posting(port, b"{}") as status:
        assert status() == 503


def test_a_text_body_is_decoded_with_its_charset(port: int) -> None:
    headers = {"Content-Type": "text/plain; charset=ISO-8859-1"}
    with webhook(port, format="text") as source, posting(port, b"Zo\xeb", headers):
        assert source.read(1)[0].value == "Zoë"


@pytest.mark.parametrize(
    ("named", "body", "headers", "expected"),
    [
        ({}, b"private", {}, 400),
        ({}, b"[" * 100_000, {}, 400),
        ({"format": "text"}, b"private\xff", {}, 400),
        ({"format": "text"}, b"private", {"Content-Type": "text/plain; charset=hex"}, 400),
        ({"body_max_bytes": 5}, b'"private"', {}, 413),
        ({"format": "bytes"}, b"private", {"Content-Encoding": "gzip"}, 415),
        ({"format": "bytes"}, b"1\r\nx\r\n0\r\n\r\n", {"Transfer-Encoding": "gzip, chunked"}, 415),
        ({"value_converter": "ByteArrayConverter"}, b'"private"', {}, 422),
        ({}, b"{}", {"Origin": "https://evil.example"}, 403),
        ({"bearer_token": SECRET}, b"{}", {"Authorization": "Bearer u"}, 401),
        ({"connection_user": "a", "connection_password": SECRET}, b"{}", {}, 401),
        ({"hmac_secret": "s"}, b"[]", {"X-Hub-Signature-256": SIGNATURE}, 401),
    ],
    ids=lambda value: str(value)[:20],
)
def test_an_invalid_request_gets_an_error_response(
    port: int,
    named: dict[str, object],
    body: bytes,
    headers: dict[str, str],
    expected: int,
    caplog: pytest.LogCaptureFixture,
) -> None:
    with webhook(port, **named) as source, posting(port, body, headers) as status:
        assert (status(), source.read()) == (expected, [])
    assert "private" not in caplog.text


@pytest.mark.parametrize(
    ("named", "headers"),
    [
        ({"bearer_token": SECRET}, {"Authorization": f"bearer {SECRET}"}),
        (
            {"connection_user": "a", "connection_password": SECRET},
            {"Authorization": str(Credentials("a", SECRET).authorization)},
        ),
        ({"hmac_secret": "s"}, {"X-Hub-Signature-256": SIGNATURE}),
    ],
)
def test_valid_credentials_are_accepted(port: int, named: dict[str, object], headers: dict[str, str]) -> None:
    with webhook(port, **named) as source, posting(port, b"{}", headers) as status:
        assert (len(source.read(1)), status()) == (1, 200)


@pytest.mark.parametrize(
    ("named", "text"),
    [
        ({"ssl_client_auth": "required"}, "keystore"),
        ({"bearer_token": "tök"}, "ASCII"),
        ({"bearer_token": SECRET[1:]}, "16 characters"),
        ({"connection_user": "a", "connection_password": SECRET[1:]}, "16 characters"),
    ],
)
def test_weak_or_unusable_authentication_settings_prevent_startup(
    port: int, named: dict[str, object], text: str
) -> None:
    with pytest.raises(ConfigException, match=text), webhook(port, **named):
        pass


def test_failed_logins_do_not_lock_out_the_sender(port: int) -> None:
    def status_of(given: str) -> int:
        headers = {"Authorization": str(Credentials("a", given).authorization)}
        with posting(port, b"no JSON", headers) as status:
            return status()

    with webhook(port, connection_user="a", connection_password=SECRET):
        assert [status_of(each) for each in [*"12345", SECRET]] == [*[401] * 5, 400]

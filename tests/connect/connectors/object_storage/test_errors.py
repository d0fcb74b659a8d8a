import pytest
from obstore.exceptions import GenericError

from ottla.connect import ConnectError, Retry
from ottla.connect.connectors.object_storage.errors import translated


@pytest.mark.parametrize(
    ("text", "kind", "cause"),
    [
        ("status code: 503 Service Unavailable: <Code>SlowDown</Code>", Retry, "SlowDown"),
        ("status code: 400 Bad Request: <Code>RequestTimeout</Code>", Retry, "RequestTimeout"),
        ("Os {\n kind: ConnectionRefused,", Retry, "ConnectionRefused"),
        ("Unable to copy data to file: No space left on device (os error 28)", Retry, "No space left"),
        ("status code: 400 Bad Request: Use HTTPS", ConnectError, "status code: 400"),
        ("error: InvalidCertificate(\n  UnknownIssuer,", ConnectError, "not trusted: UnknownIssuer"),
    ],
)
def test_a_store_error_keeps_its_cause_but_hides_the_url_and_is_retriable_if_transient(
    text: str, kind: type, cause: str
) -> None:
    error = translated(GenericError(f"GET https://host/private - {text}"), "list")
    assert type(error) is kind
    assert cause in str(error)
    assert "private" not in str(error)


@pytest.mark.parametrize(
    "text", ["a: File name too long (os error 36)", "status code: 400: <Code>KeyTooLongError</Code>"]
)
def test_a_path_that_is_too_long_is_not_blamed_on_permissions(text: str) -> None:
    assert "shorter topics.dir" in str(translated(GenericError(text), "copy"))

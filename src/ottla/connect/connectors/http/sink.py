"""An HTTP sink that is compatible with Confluent's `HttpSinkConnector`."""

import logging
from collections.abc import Sequence
from http import HTTPStatus
from itertools import groupby
from pathlib import Path
from typing import Final, Literal

from ottla import __version__
from ottla.config.config_exception import ConfigException
from ottla.config.settings import Secret, setting
from ottla.connect.api.errors import (
    DataError,
    RejectedByReceiver,
    RetriableDataError,
    Retry,
    RetryInOrder,
    WriteRefused,
)
from ottla.connect.api.records import SinkRecord
from ottla.connect.api.reporting_sink import ReportingSink
from ottla.connect.connectors.http import foreign_settings
from ottla.connect.connectors.http.bodies import as_bytes, as_json
from ottla.connect.connectors.http.client import Client
from ottla.connect.connectors.http.client_config import ClientConfig, status_codes
from ottla.connect.connectors.http.fhir_batches import check_batch
from ottla.connect.connectors.http.forwarding import ForwardedRequest
from ottla.connect.connectors.http.urls import fill, parse_url
from ottla.connect.values.plain_form import plain_value

_GONE: Final = (404, 410)
_MISCONFIGURED_STATUSES: Final = (405, 406, 415)
_log = logging.getLogger("ottla.connect")


class RefusedForNow(RejectedByReceiver, RetriableDataError):
    """The server has responded with one of `record.retry.status.codes`."""


class HttpSink(ReportingSink, ClientConfig):
    """Sends record values to an HTTP server, one request at a time.

    A request without a response blocks all of the task's records for `http.request.timeout.ms`. If one record
    always hangs, the others get only about half of the task's time, so lower the timeout if they can't wait.
    """

    class_name = "io.confluent.connect.http.HttpSinkConnector"
    plugin_version = __version__
    needs_exact_numbers = True
    ignored_keys = foreign_settings.IGNORED
    refused_keys = foreign_settings.REFUSED

    http_api_url: str = setting(syntax="URL", importance="HIGH")
    """The URL to send records to. Its path and query can include `${topic}`, `${key}` and fields such as
    `${patient.id}`."""
    ssl_enabled: bool = setting(default=False, importance="LOW")
    """Whether to require that `http.api.url` starts with `https://`. Such a URL enables TLS even without this
    setting."""
    request_method: Literal["POST", "PUT", "PATCH"] = "POST"
    """The HTTP method to use."""
    request_from_headers: bool = False
    """Whether to take the HTTP method, the rest of the URL and any conditions from each record's headers.

    The headers are `http.method`, `http.path` and conditions such as `http.header.If-Match`. The FHIR sources
    write these headers.
    """
    record_invalid_status_codes: list[str] = setting(default=[], check=status_codes)
    """The status codes that always mark a record as invalid, even if they are also in
    `retry.on.status.codes`."""
    record_retry_status_codes: list[str] = setting(default=[], check=status_codes)
    """The status codes that mean a record may succeed later. Records with other keys aren't blocked in the
    meantime.

    The record is retried for up to `errors.retry.timeout`, which then defaults to -1 (no limit).
    """
    request_body_format: Literal["string", "json"] = "string"
    """How to encode record values.

    With `string`, strings and bytes are sent unchanged, and other values as JSON. With `json`, all values are
    sent as JSON.
    """
    batch_max_size: int = setting(default=1, at_least=1, type="INT")
    """The maximum number of records per request. Only consecutive records with the same URL are batched."""
    batch_json_as_array: bool = True
    """In the `json` format, whether to wrap a batch in an array even if it holds only one record."""
    batch_prefix: str = ""
    """In the `string` format, the text to put before the values."""
    batch_separator: str = ","
    r"""In the `string` format, the text to put between the values. `\n` stands for a line break."""
    batch_suffix: str = ""
    """In the `string` format, the text to put after the values."""
    behavior_on_null_values: Literal["ignore", "log", "delete", "fail"] = "fail"
    """How to handle a null value, which usually means that its key was deleted.

    `delete` sends DELETE to the record's URL. `fail` treats the record as invalid.
    """
    ssl_truststore_location: Path | None = setting(default=None, other_key="https.ssl.truststore.location")
    ssl_truststore_password: Secret | None = setting(default=None, other_key="https.ssl.truststore.password")
    ssl_keystore_location: Path | None = setting(default=None, other_key="https.ssl.keystore.location")
    ssl_keystore_password: Secret | None = setting(default=None, other_key="https.ssl.keystore.password")
    ssl_key_password: Secret | None = setting(default=None, other_key="https.ssl.key.password")
    ssl_enabled_protocols: list[str] = setting(
        default=["TLSv1.2", "TLSv1.3"], other_key="https.ssl.enabled.protocols"
    )
    ssl_cipher_suites: list[str] = setting(default=[], other_key="https.ssl.cipher.suites")
    ssl_endpoint_identification_algorithm: Literal["https", ""] = setting(
        default="https", other_key="https.ssl.endpoint.identification.algorithm"
    )

    @classmethod
    def with_defaults(cls, properties: dict[str, str]) -> dict[str, str]:
        retries = properties.get("record.retry.status.codes", "").strip()
        return {"errors.retry.timeout": "-1", **properties} if retries else properties

    def __post_init__(self) -> None:
        super().__post_init__()
        self._invalid = status_codes(self.record_invalid_status_codes)
        self._retry_later = status_codes(self.record_retry_status_codes)
        if both := self._invalid & self._retry_later:
            raise ConfigException(
                f"Remove {min(both)} from record.invalid.status.codes or record.retry.status.codes."
            )

        self._url = parse_url("http.api.url", self.http_api_url)
        if self.ssl_enabled and not self._url.origin.startswith("https:"):
            raise ConfigException("ssl.enabled=true needs https:// in http.api.url.")
        if self.request_from_headers and (self.batch_max_size > 1 or "?" in self._url.target):
            raise ConfigException(
                "request.from.headers=true needs batch.max.size=1, and http.api.url without a query."
            )
        if (
            self.behavior_on_null_values == "delete"
            and not self.request_from_headers
            and "${key}" not in self._url.target
        ):
            raise ConfigException("behavior.on.null.values=delete needs ${key} in http.api.url.")
        if self.request_body_format == "json" and self.batch_max_size > 1 and not self.batch_json_as_array:
            raise ConfigException("batch.json.as.array=false needs batch.max.size=1.")

    @property
    def uses_key(self) -> bool:
        return "${key}" in self._url.target

    async def open(self) -> None:
        self._client = Client(self, self._url.origin, self.task.count, needs_bodies=False)

    async def batches(self, records: Sequence[SinkRecord]) -> Sequence[Sequence[SinkRecord]]:
        size = self.batch_max_size
        sent = [record for record in records if not self._should_skip(record)]
        runs = [list(run) for _, run in groupby(sent, self._batch_key)]
        return [run[start : start + size] for run in runs for start in range(0, len(run), size)]

    async def write(self, records: Sequence[SinkRecord]) -> None:
        first = records[0]
        headers = {}
        body = b""
        if first.value is not None:
            encode = as_json if self.request_body_format == "json" else as_bytes
            values = [encode(plain_value(record.value_schema, record.value)) for record in records]
            body = values[0] if self.request_from_headers else self._body(values)
            headers["Content-Type"] = self._content_type(first.value)

        if self.request_from_headers:
            await self._forward(first, headers, body)
        elif first.value is not None or self.behavior_on_null_values == "delete":
            method = "DELETE" if first.value is None else self.request_method
            await self._send(method, fill(self._url.target, first), headers, body)
        else:
            raise DataError("The value is null. Set behavior.on.null.values to delete or to ignore.")

    async def close(self) -> None:
        await self._client.aclose()

    def _batch_key(self, record: SinkRecord) -> object:
        """Return a value that is equal for records that can share a request."""
        try:
            return object() if record.value is None else fill(self._url.target, record)
        except DataError:  # `write` will raise the same error
            return object()

    def _should_skip(self, record: SinkRecord) -> bool:
        is_wanted = self.request_from_headers or self.behavior_on_null_values in ("delete", "fail")
        if record.value is not None or is_wanted:
            return False
        if self.behavior_on_null_values == "log":
            position = record.offset, record.original_topic, record.original_partition
            _log.info("Skipping the null value at offset %d of topic %s, partition %d.", *position)
        return True

    async def _forward(self, record: SinkRecord, headers: dict[str, str], body: bytes) -> None:
        request = ForwardedRequest.of(record)
        target = fill(self._url.target, record)
        if request.path:
            target = f"{target.removesuffix('/')}/{request.path.lstrip('/')}"
        try:
            await self._send(request.method, target, {**headers, **request.conditions}, body)
        except Retry as error:  # requests with different keys can change the same resource
            raise RetryInOrder(str(error)) from None

    async def _send(self, method: str, target: str, headers: dict[str, str], body: bytes) -> None:
        expected = self._invalid | self._retry_later
        response = await self._client.call(method, target, headers, body, expected=expected)
        status = response.status
        if status < HTTPStatus.MULTIPLE_CHOICES or (method == "DELETE" and status in _GONE):
            check_batch(self._url.origin, body, response.body)
            self.last_response = response.body
            return

        summary = f"{self._url.origin} returned {status}."
        has_fixed_url = not self._url.has_variables and not self.request_from_headers
        if status not in expected and (
            status in _MISCONFIGURED_STATUSES or (status in _GONE and has_fixed_url)
        ):
            raise WriteRefused(f"{summary} Check http.api.url, request.method and headers.")
        refusal = RefusedForNow if status in self._retry_later else RejectedByReceiver
        raise refusal(summary, code=str(status), response=response.body)

    def _body(self, values: list[bytes]) -> bytes:
        if self.request_body_format == "json":
            return b"[%b]" % b",".join(values) if self.batch_json_as_array else values[0]
        start, between, end = (
            text.replace("\\n", "\n").encode()
            for text in (self.batch_prefix, self.batch_separator, self.batch_suffix)
        )
        return start + between.join(values) + end

    def _content_type(self, value: object) -> str:
        if self.request_body_format == "json" or not isinstance(value, str | bytes):
            return "application/json"
        return "text/plain; charset=UTF-8" if isinstance(value, str) else "application/octet-stream"

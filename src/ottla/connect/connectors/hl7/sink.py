"""`MllpSink`, a connector that sends HL7 v2 messages to a receiver."""

import asyncio
import re
import ssl
from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from typing import Final, Literal

from ottla import __version__
from ottla.config.config_exception import ConfigException
from ottla.config.settings import check_not_empty, setting
from ottla.connect.api.connector import SelfReconnecting, Sink
from ottla.connect.api.errors import DataError, Retry, RetryAfterRefusal
from ottla.connect.api.records import SinkRecord
from ottla.connect.connectors.hl7.acknowledgements import Acknowledgement, codes_for
from ottla.connect.connectors.hl7.connection import Connection
from ottla.connect.connectors.hl7.data_errors import as_data_error
from ottla.connect.connectors.hl7.dead_letters import with_dead_letters
from ottla.connect.connectors.hl7.frames import FrameDecoder, encode_frame
from ottla.connect.connectors.hl7.session import Outbound, Session
from ottla.connect.connectors.tls_config import JAVA_TLS_KEYS, TlsClientConfig
from ottla.protocol.ids import TopicPartition
from ottla.schemas.hl7.json_form import as_message
from ottla.schemas.hl7.message import Message, Segment

_ACK_BYTES_MAX: Final = 2**20
_TO_SEE_RESPONSE: Final = (
    "To log the receiver's response, set errors.log.enable and errors.log.include.messages."
)


def _check_codes(codes: list[str]) -> None:
    if not set(codes) <= {"AE", "AR", "CE", "CR"}:
        raise ValueError("The valid codes are AE, AR, CE and CR")


class MessageNotAccepted(RetryAfterRefusal):
    """The receiver has responded with one of `retry.codes`."""


class MllpSink(Sink, SelfReconnecting, TlsClientConfig):
    """Sends HL7 v2 messages over MLLP, one at a time, and waits for each acknowledgement.

    A record value can be a message in JSON form, as text, or as bytes. Null values are skipped. Rejected
    messages go to a dead-letter queue, which is the topic `CONNECTOR.failed` by default.

    A number in the JSON is sent with all its digits and no exponent: `1.50` as `1.50`, and `1e3` as `1000`.
    """

    class_name = "ottla.connect.MllpSink"
    plugin_version = __version__
    needs_exact_numbers = True
    commits_each_write = True
    keeps_partition_order = True
    ignored_keys = JAVA_TLS_KEYS

    host: str = setting(check=check_not_empty, importance="HIGH")
    """The receiver's host name or IP address."""
    port: int = setting(default=2575, at_least=1, at_most=65_535, type="INT", importance="HIGH")
    """The receiver's port."""
    ssl_enabled: bool = False
    """Whether to connect with TLS."""
    ack_mode: Literal["matching", "any", "none"] = "matching"
    """Which acknowledgement confirms a message.

    With `matching`, the acknowledgement must carry the message's MSH-10 in MSA-2. `any` accepts the first
    acknowledgement, for receivers that omit MSA-2, and `none` is for receivers that never respond. With `any`
    and `none`, each message is sent on its own connection. With `none`, the sink then waits up to a second
    for the receiver to close it.
    """
    ack_timeout_ms: int = setting(default=30_000, at_least=1)
    """How long to wait for a connection, and for an acknowledgement."""
    ack_timeout_action: Literal["resend", "reject"] = "resend"
    """What to do if no acknowledgement arrives: `resend` the message, or `reject` it as an invalid record."""
    ack_request: bool = True
    """Whether to set MSH-15 to `AL` in messages that don't request both positive and negative
    acknowledgements.

    Only disable this if the receiver acknowledges every message anyway.
    """
    retry_codes: list[str] = setting(default=["AR", "CE"], check=_check_codes)
    """Acknowledgement codes that cause a retry, unless ERR reports an invalid message.

    Any other negative code marks the record as invalid.
    """
    retry_attempts: int | None = setting(default=None, at_least=1, type="INT")
    """How many times a message may be answered with one of `retry.codes` before it becomes a dead letter.

    By default, the message is retried until the receiver accepts it or an operator skips it.
    """
    segment_end: Literal["cr", "unchanged"] = "cr"
    """How to terminate segments. `cr` ends each one with a carriage return, even if it arrived with a line
    feed."""

    @classmethod
    def with_defaults(cls, properties: dict[str, str]) -> dict[str, str]:
        name = re.sub(r"[^A-Za-z0-9._-]", "_", properties.get("name", "").strip())
        reason = "MllpSink needs dead letters, because a receiver can reject a message after accepting it"
        return with_dead_letters(properties, f"{name}.failed", reason)

    def __post_init__(self) -> None:
        if not self.ssl_enabled and (self.ssl_truststore_location or self.ssl_keystore_location):
            raise ConfigException("A trust store or a key store needs ssl.enabled=true.")

    @property
    def uses_key(self) -> bool:
        return False

    @property
    def forwards_bytes(self) -> bool:
        return True

    async def open(self) -> None:
        self._tls = self.tls_context() if self.ssl_enabled else None
        self._session: Session | None = None
        self._attempts = Counter[tuple[str, int, int]]()
        """How many times each pending message was answered with one of `retry.codes`, by topic, partition and
        offset."""

    async def write(self, records: Sequence[SinkRecord]) -> None:
        [record] = records
        if record.value is None:
            return

        with as_data_error():
            message = self._prepare(as_message(record.value))
            frame = encode_frame(message.to_bytes())
        control_id = message.get("MSH-10").strip() if self.ack_mode == "matching" else ""

        ack = await self._deliver(Outbound(frame, control_id, self.task.late_rejection(record)))
        if ack is None:
            await self._disconnect()  # let the receiver read the message before we commit its offset
            return

        record_id = record.original_topic, record.original_partition, record.offset
        attempts = self._attempts.pop(record_id, 0) + 1
        if ack.code in self.retry_codes and ack.fault is None:
            if self.retry_attempts is not None and attempts >= self.retry_attempts:
                raise ack.refusal(
                    f" on every attempt (retry.attempts={self.retry_attempts})", attempts=attempts
                )
            self._attempts[record_id] = attempts
            refusal = ack.refusal()
            raise MessageNotAccepted(f"{refusal} {_TO_SEE_RESPONSE}", refusal)
        if not ack.is_positive:
            raise ack.refusal()

    async def release(self, partitions: Sequence[TopicPartition]) -> None:
        await self._disconnect()

    async def close(self) -> None:
        if self._session is not None:
            self._session.close()

    def _prepare(self, message: Message) -> Message:
        if self.segment_end == "cr" and (
            message.start or any(segment.end != "\r" for segment in message.segments)
        ):
            message = replace(
                message, segments=[Segment(segment.fields) for segment in message.segments], start=""
            )

        if (
            self.ack_request
            and self.ack_mode != "none"
            and not all(
                codes_for(message, "requested", is_accepted=is_accepted) for is_accepted in (True, False)
            )
        ):
            return message.with_header_field(15, "AL")
        return message

    async def _deliver(self, message: Outbound) -> Acknowledgement | None:
        """Send a message, and return its acknowledgement. Returns None with `ack.mode=none`."""
        while True:
            session = await self._connect(message)
            try:
                async with asyncio.timeout(self.ack_timeout_ms / 1000):
                    if self.ack_mode == "none":
                        await session.hand_over(message)
                        return None
                    if ack := await session.exchange(message):
                        return ack
                problem = session.problem
            except TimeoutError:
                problem = session.problem or "is not reading the message"
                await self._disconnect()  # otherwise a late acknowledgement could confirm the next message
                if self.ack_timeout_action == "reject":
                    raise DataError(f"The receiver {problem}.") from None
                raise Retry(f"{self.host}:{self.port} {problem}.") from None
            except OSError as error:
                problem = f"dropped the connection: {_reason(error)}"

            await self._disconnect()
            # Many receivers close the connection after each message, so resend at once if the session was
            # reused.
            if not session.is_reused:
                raise Retry(f"{self.host}:{self.port} {problem}.")

    async def _connect(self, message: Outbound) -> Session:
        """Return a session in which no message with this control id has been sent."""
        if self._session is None or not self._session.can_send(message):
            await self._disconnect()
            try:
                async with asyncio.timeout(self.ack_timeout_ms / 1000):
                    streams = await asyncio.open_connection(self.host, self.port, ssl=self._tls)
                connection = Connection(*streams, FrameDecoder(_ACK_BYTES_MAX, needs_cr=False))
            except OSError as error:
                raise Retry(f"Can't connect to {self.host}:{self.port}: {_reason(error)}.") from None
            self._session = Session(connection, matches_ids=self.ack_mode == "matching")
        return self._session

    async def _disconnect(self) -> None:
        if self._session is not None:
            await self._session.finish()
        self._session = None


def _reason(error: OSError) -> str:
    if isinstance(error, ssl.SSLCertVerificationError):
        return error.verify_message.removesuffix(".")
    return str(error) or ("timed out" if isinstance(error, TimeoutError) else type(error).__name__)

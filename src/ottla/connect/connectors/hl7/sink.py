"""The connector `MllpSink`."""

import asyncio
import ssl
from collections.abc import Sequence
from dataclasses import replace
from typing import Final, Literal

from ottla import __version__
from ottla.config.config_exception import ConfigException
from ottla.config.settings import not_empty, setting
from ottla.connect.api.connector import Sink
from ottla.connect.api.errors import DataError, Retry
from ottla.connect.api.records import SinkRecord
from ottla.connect.connectors.hl7.acknowledgements import Acknowledgement, codes_for
from ottla.connect.connectors.hl7.connection import Connection
from ottla.connect.connectors.hl7.data_errors import as_data_error
from ottla.connect.connectors.hl7.frames import FrameDecoder, framed
from ottla.connect.connectors.hl7.session import Outbound, Session
from ottla.connect.connectors.tls_config import JAVA_TLS_KEYS, TlsClientConfig
from ottla.protocol.ids import TopicPartition
from ottla.schemas.hl7.json_form import as_message
from ottla.schemas.hl7.message import Message, Segment

_ACK_BYTES_MAX: Final = 2**20


def _check_codes(codes: list[str]) -> None:
    if not set(codes) <= {"AE", "AR", "CE", "CR"}:
        raise ValueError("The codes are AE, AR, CE and CR")


class MllpSink(Sink, TlsClientConfig):
    """Sends HL7 v2 messages over MLLP, one at a time, and waits for each acknowledgement.

    A value is the JSON of a message, its text or its bytes. Null values are left out.
    """

    class_name = "ottla.connect.MllpSink"
    plugin_version = __version__
    needs_exact_numbers = True
    commits_each_write = True
    keeps_partition_order = True
    ignored_keys = JAVA_TLS_KEYS

    host: str = setting(check=not_empty, importance="HIGH")
    """The host name or address of the receiver."""
    port: int = setting(default=2575, at_least=1, at_most=65_535, type="INT", importance="HIGH")
    """The port of the receiver."""
    ssl_enabled: bool = False
    """Whether to connect with TLS."""
    ack_mode: Literal["matching", "any", "none"] = "matching"
    """Which acknowledgement confirms a message.

    `matching`: one with the message's MSH-10 in MSA-2. `any`: the first one, for a receiver that omits MSA-2.
    `none`: the receiver never responds. With `any` and `none`, each message has a connection of its own.
    """
    ack_timeout_ms: int = setting(default=30_000, at_least=1)
    """How long to wait for a connection, and for an acknowledgement."""
    ack_timeout_action: Literal["resend", "reject"] = "resend"
    """What to do if no acknowledgement arrives: `resend` the message, or `reject` it as an invalid record."""
    ack_request: bool = True
    """Whether MSH-15 becomes `AL` in a message that does not ask for both the positive and the negative
    acknowledgement.

    Set `false` only if the receiver acknowledges every message.
    """
    retry_codes: list[str] = setting(default=["AR", "CE"], check=_check_codes)
    """Acknowledgement codes that cause a retry, unless ERR reports an invalid message.

    After any other negative code, the record is invalid.
    """
    retry_attempts: int = setting(default=5, at_least=1, type="INT")
    """How often a message may get one of `retry.codes`. Then the record is invalid."""
    retry_outage_messages: int = setting(default=3, at_least=1, type="INT")
    """If this many messages in a row get only `retry.codes`, the receiver has an outage.

    The sink then repeats the last of these messages without limit. With 1, it never gives up a message.
    """
    segment_end: Literal["cr", "unchanged"] = "cr"
    """`cr` ends each segment with a carriage return, also if it came with a line feed."""

    def __post_init__(self) -> None:
        if not self.ssl_enabled and (self.ssl_truststore_location or self.ssl_keystore_location):
            raise ConfigException("A trust store or a key store needs ssl.enabled=true.")

    async def open(self) -> None:
        self._tls = self.tls_context() if self.ssl_enabled else None
        self._session: Session | None = None
        self._record: SinkRecord | None = None
        self._attempts = 0
        """How often `_record` has got one of `retry.codes`."""
        self._given_up = 0
        """How many messages in a row have used up their attempts."""

    async def write(self, records: Sequence[SinkRecord]) -> None:
        [record] = records
        if record.value is None:
            return
        with as_data_error():
            message = self._prepare(as_message(record.value))
            frame = framed(message.to_bytes())
        control_id = message.get("MSH-10").strip() if self.ack_mode == "matching" else ""
        ack = await self._deliver(Outbound(frame, control_id, self.task.late_rejection(record)))
        if ack is None:
            await self._disconnect()  # the receiver reads the message before its offset is committed
            return
        if ack.code in self.retry_codes and ack.fault is None:
            raise self._retry_or_refusal(record, ack)
        self._given_up = 0
        if not ack.is_positive:
            raise ack.refusal()

    async def release(self, partitions: Sequence[TopicPartition]) -> None:
        await self._disconnect()

    async def close(self) -> None:
        if self._session is not None:
            self._session.close()

    def _retry_or_refusal(self, record: SinkRecord, ack: Acknowledgement) -> Retry | DataError:
        """Count a failed attempt. A replay has failed before, so its failure is no sign of an outage."""
        self._attempts = self._attempts + 1 if record == self._record else 1
        self._record = record
        if not record.is_replay and self._given_up + 1 >= self.retry_outage_messages:
            return Retry(
                f"The receiver returned {ack.code} for retry.outage.messages={self.retry_outage_messages} "
                "messages in a row. If these messages are invalid, raise that setting or change retry.codes."
            )
        if self._attempts < self.retry_attempts:
            return Retry(
                f"The receiver returned {ack.code} in attempt {self._attempts} of {self.retry_attempts}."
            )
        if not record.is_replay:
            self._given_up += 1
        return ack.refusal(f" in all of retry.attempts={self.retry_attempts}", attempts=self._attempts)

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
                problem = session.problem or "does not read the message"
                await self._disconnect()  # otherwise a late acknowledgement could confirm the next message
                if self.ack_timeout_action == "reject":
                    raise DataError(f"The receiver {problem}.") from None
                raise Retry(f"{self.host}:{self.port} {problem}.") from None
            except OSError as error:
                problem = f"has broken the connection: {_reason(error)}"
            await self._disconnect()
            if not session.is_reused:  # many receivers close the connection after each message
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

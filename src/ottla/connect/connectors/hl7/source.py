"""`MllpSource`, a connector that receives HL7 v2 messages from senders."""

import asyncio
import logging
import socket
from contextlib import AsyncExitStack, ExitStack, suppress
from datetime import UTC, datetime
from functools import lru_cache, partial
from secrets import token_hex
from typing import Final

from ottla import __version__
from ottla.client.runtime.background import Background
from ottla.client.runtime.ports import wall_ms
from ottla.config.key_rules import refused
from ottla.config.settings import check_not_empty, setting
from ottla.connect.api.connector import Source
from ottla.connect.api.errors import ConnectError, DataError, TaskStopped
from ottla.connect.api.records import Position, SourceRecord
from ottla.connect.connectors.dead_letter_topic import default_dead_letter_topic
from ottla.connect.connectors.hl7.acknowledgements import (
    Mode,
    acknowledge,
    acknowledge_batch,
    codes_for,
    parse_partial_header,
)
from ottla.connect.connectors.hl7.dead_letters import with_dead_letters
from ottla.connect.connectors.hl7.duplicates import DuplicateDetector, digest_of, is_offset, position_of
from ottla.connect.connectors.hl7.frames import Frame, FrameDecoder
from ottla.connect.connectors.hl7.inbound import Inbound, inbound_protocol
from ottla.connect.connectors.hl7.losses import Losses, is_loss_offset
from ottla.connect.connectors.hl7.patient_key import PatientKey
from ottla.connect.connectors.hl7.sequence_numbers import is_link_message
from ottla.connect.connectors.hl7.type_header import type_header
from ottla.connect.connectors.tls_config import ACCESS_KEYS, JAVA_TLS_KEYS, TlsServerConfig
from ottla.schemas.hl7.batches import is_batch, parse_single, split_messages
from ottla.schemas.hl7.charsets import check_encoding
from ottla.schemas.hl7.errors import Hl7Error
from ottla.schemas.hl7.json_form import to_json
from ottla.schemas.hl7.message import Message
from ottla.web.handshake_log import HandshakeLog
from ottla.web.handshakes import Handshakes
from ottla.web.listeners import BACKLOG, Listener, bind

_ACCEPT_RETRY_S: Final = 1
_LARGE_BYTES: Final = 2**14
"""Messages of this size or larger are parsed in a thread, so that they don't block other senders."""
_LOG_INTERVAL_MS: Final = 10_000
_NOT_STORED: Final = (
    "%s stopped before Kafka had stored all messages from %s. If this sender does not resend unacknowledged "
    "messages, they are lost: ask it for all messages after its last one in the topic."
)
_log = logging.getLogger("ottla.connect")


class MllpSource(Source, PatientKey, TlsServerConfig):
    """Receives HL7 v2 messages over MLLP, and acknowledges each one once it is stored in Kafka.

    The record value is the message in JSON form, and the `hl7.type` header holds its type, such as `ADT^A01`.
    Rejected messages go to a dead-letter queue, which is the topic `TOPIC.failed` by default, or
    `dlq.CONNECTOR` if the source has transformations.
    """

    class_name = "ottla.connect.MllpSource"
    plugin_version = __version__
    ignored_keys = JAVA_TLS_KEYS
    refused_keys = refused("To limit the senders, use ssl.client.auth or a firewall.", *ACCESS_KEYS)

    topic: str = setting(check=check_not_empty, importance="HIGH")
    """The topic to write the messages to."""
    host: str = setting(default="localhost", importance="HIGH")
    """The address to listen on. Use `0.0.0.0` to accept connections from other machines."""
    port: int = setting(default=2575, at_least=1, at_most=65_535, type="INT", importance="HIGH")
    """The port to listen on."""
    encoding: str = setting(default="utf-8", check=check_encoding)
    """The encoding of messages whose MSH-18 is empty or `ASCII`.

    With `utf-8`, a message that is not valid UTF-8 is read as Latin-1.
    """
    encoding_override: bool = False
    """Whether to use `encoding` for all HL7 messages, regardless of MSH-18. MSH-18 is corrected to match."""
    ack_mode: Mode = "requested"
    """Which acknowledgements to send.

    `requested` sends only the first acknowledgement that MSH-15 and MSH-16 ask for, and `both` sends all that
    they ask for. `original` always sends exactly one, as if those fields were empty.
    """
    duplicates_window_ms: int = setting(default=3_600_000, at_least=0)
    """How long to remember stored messages. An identical message that arrives within this time is
    acknowledged and counted, but not written again.

    A message that a transformation drops is not remembered. Set this to 0 to disable deduplication.
    """
    message_max_bytes: int = setting(default=1_048_576, at_least=1024, at_most=2**28)
    """The maximum size of a message. A message is also rejected if its record is too large for Kafka."""
    message_max_parts: int = setting(default=50_000, at_least=100)
    """The maximum number of delimiters and line ends in a message.

    This limits how long the conversion of one message can delay other senders.
    """
    max_connections: int = setting(default=100, at_least=1, type="INT")
    """The maximum number of open connections.

    Idle connections fall into two groups, depending on whether they have ever delivered a message. At the
    limit, a new connection evicts the longest-idle member of the larger group. If any messages are still
    waiting for Kafka, the new connection waits instead.
    """
    receive_timeout_ms: int = setting(default=60_000, at_least=1)
    """How long a sender may pause in the middle of a message. Pauses between messages are unlimited."""

    @classmethod
    def with_defaults(cls, properties: dict[str, str]) -> dict[str, str]:
        topic = f"{properties.get('topic', '').strip()}.failed"
        if properties.get("transforms", "").strip():
            topic = default_dead_letter_topic(properties)
        reason = "MllpSource needs dead letters, because many senders never resend a rejected message"
        return with_dead_letters(properties, topic, reason)

    @property
    def former_dead_letter_topic(self) -> str:
        """The default without transformations, whose dead letters stay replayable once there are some."""
        return f"{self.topic}.failed"

    @property
    def only_topic(self) -> str:
        """The only topic that dead letters may be replayed to, unless the task has transformations."""
        return self.topic

    def check_offset(self, partition: Position | None, offset: Position) -> None:
        if not (is_offset(offset) or is_loss_offset(offset)):
            raise ConnectError("The offsets only identify the last messages. You can delete them.")

    async def open(self) -> None:
        self._duplicates = DuplicateDetector(
            self.duplicates_window_ms, (offset for _, offset in self.task.offsets())
        )
        self._writing: dict[str, asyncio.Event] = {}
        self._reading_large = asyncio.Lock()
        self._handlers: dict[asyncio.Task[None], Inbound] = {}

        self._storing: set[Inbound] = set()
        """Connections with a frame that hasn't been stored in Kafka yet."""
        self._feeds: dict[Inbound, None] = {}
        """Idle connections that have delivered an accepted message, oldest first."""
        self._unproven: dict[Inbound, None] = {}
        """Idle connections that have not delivered an accepted message.

        These connections can evict the ones in `_feeds` only until they make up half of `max.connections`.
        """

        self._failure: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._accepting = Background(self._fail)
        self._may_have_room = asyncio.Event()
        self._logged_ms = self._refused_count = 0

        self._losses = Losses(self.task)
        async with AsyncExitStack() as stack:
            stack.callback(self._losses.close)
            await self._losses.open()
            await self._listen(stack)
            self._listening = stack.pop_all()

    async def run(self) -> None:
        await self._failure

    @property
    def has_backlog(self) -> bool:
        return bool(self._storing)

    async def drain(self) -> None:
        await self._listening.aclose()
        for connection in self._handlers.values():
            connection.stop_receiving()
        if self._handlers:
            await asyncio.wait(self._handlers)
        if not self.has_backlog:  # a handler that failed leaves its connection in the backlog
            await self._losses.mark_drained()

    async def close(self) -> None:
        await self._listening.aclose()
        for handler in self._handlers:
            handler.cancel()
        await asyncio.gather(*self._handlers, return_exceptions=True)

    async def _listen(self, stack: AsyncExitStack) -> None:
        tls = self.tls_context
        listener = Listener("mllp", self.host, self.port)
        self._handshakes = Handshakes(partial(inbound_protocol, self._accept), tls, HandshakeLog(self._name))
        stack.push_async_callback(self._handshakes.aclose)

        for bound_socket in await bind(listener, stack.enter_context(ExitStack())):
            bound_socket.setblocking(False)
            bound_socket.listen(BACKLOG)
            self._accepting.start(self._accept_all(bound_socket, has_tls=tls is not None))
        stack.push_async_callback(self._accepting.stop)

        if not listener.is_local and self.ssl_client_auth != "required":
            missing = "client certificates" if tls else "TLS and client certificates"
            _log.warning("%s at %s is open to other machines without %s.", self._name, listener.url, missing)

    @property
    def _name(self) -> str:
        return f"The connector {self.task.connector}"

    async def _accept_all(self, listening: socket.socket, *, has_tls: bool) -> None:
        """Accept connections forever.

        At the connection limit, the operating system queues new connections and their data.
        """
        while True:
            try:
                accepted, peer = await asyncio.get_running_loop().sock_accept(listening)
            except OSError as error:
                self.task.warn(f"The source can't accept a connection: {error.strerror}.")
                await asyncio.sleep(_ACCEPT_RETRY_S)
                continue
            self._losses.show()

            with accepted:
                while (
                    self.has_backlog and len(self._handlers) + len(self._handshakes) >= self.max_connections
                ):
                    self._may_have_room.clear()
                    await self._may_have_room.wait()
                connecting = self._handshakes.start(socket.socket(fileno=accepted.detach()), address=peer[0])
            connecting.add_done_callback(lambda _: self._may_have_room.set())
            # Don't let a slow TLS handshake block other connections.
            await (asyncio.sleep(0) if has_tls else asyncio.wait([connecting]))

    def _accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            connection = Inbound(reader, writer, FrameDecoder(self.message_max_bytes))
        except OSError as error:
            _log.warning("%s can't accept a connection: %s", self._name, error.strerror)
            writer.transport.abort()
            return

        if len(self._handlers) >= self.max_connections:
            group = self._feeds if len(self._feeds) > len(self._unproven) else self._unproven
            oldest = next(iter(group), connection)
            self._forget(oldest)
            oldest.close()
            if oldest is connection:
                return

        self._unproven[connection] = None
        handler = asyncio.create_task(self._serve(connection))
        self._handlers[handler] = connection
        handler.add_done_callback(lambda _: self._on_handler_done(handler, connection))

    def _forget(self, connection: Inbound) -> None:
        self._feeds.pop(connection, None)
        self._unproven.pop(connection, None)

    def _on_handler_done(self, handler: "asyncio.Task[None]", connection: Inbound) -> None:
        del self._handlers[handler]
        self._forget(connection)
        connection.close()
        self._may_have_room.set()
        if not handler.cancelled() and (error := handler.exception()):
            self._fail(error)

    def _fail(self, error: BaseException) -> None:
        if not self._failure.done():
            self._failure.set_exception(error)

    async def _serve(self, connection: Inbound) -> None:
        """Handle the frames of a connection sequentially, to preserve their order."""
        with suppress(TaskStopped):
            while frame := await connection.next_frame(self.receive_timeout_ms / 1000):
                self._forget(connection)
                self._storing.add(connection)

                messages = [(frame.data, frame.error)] if frame.error else split_messages(frame.data)
                acks: list[bytes] = []
                group = self._unproven
                for data, framing_error in messages:
                    try:
                        message, error = await self._store(data, framing_error, connection.peer)
                    except BaseException:
                        _log.error(_NOT_STORED, self._name, connection.peer)
                        raise
                    acks += self._acknowledgements(message, error)
                    if error is None:
                        group = self._feeds
                    else:
                        self._log_rejection(connection, error, wall_ms())

                group[connection] = None
                self._storing.remove(connection)
                self._may_have_room.set()
                with suppress(OSError):  # the sender is gone, but its later frames may still be buffered
                    await connection.send(_response(frame, acks, len(messages)))

    async def _store(
        self, data: bytes, error: Hl7Error | None, sender: str
    ) -> tuple[Message, Hl7Error | None]:
        """Write a message to Kafka, or to the dead-letter queue if it is invalid.

        Returns the message and, if it was rejected, the reason. If the message can't be parsed, only its
        header is returned.
        """
        if error is not None:
            with suppress(DataError):  # raised once the dead letter is stored
                await self.task.offer(
                    SourceRecord(topic=self.topic, value=data, original=data, rejection=str(error))
                )
            return parse_partial_header(data), error

        try:
            if len(data) < _LARGE_BYTES:
                message, record = self._read(data)
            else:
                async with self._reading_large:  # one at a time: the JSON can be 100 times larger
                    message, record = await asyncio.to_thread(self._read, data)
            if not codes_for(message, self.ack_mode, is_accepted=True):
                await self._losses.add_sender(sender)  # before the write, which may stop the task

            is_written = False
            if not is_link_message(message):
                is_written = await self._write_once(record, digest_of(data))
            if not is_written:
                await asyncio.sleep(0)  # a flood of messages that skip Kafka must not starve other senders
        except Hl7Error as parse_error:
            # Drop the traceback, to avoid a reference cycle that retains `data`.
            return await self._store(data, parse_error.with_traceback(None), sender)
        except DataError as rejection:
            return message, Hl7Error(str(rejection))
        return message, None

    def _read(self, data: bytes) -> tuple[Message, SourceRecord]:
        message = parse_single(data, self.encoding, overrides=self.encoding_override)
        if len(data) > self.message_max_parts and _count_parts(message) > self.message_max_parts:
            raise Hl7Error(f"The message has more parts than message.max.parts={self.message_max_parts}.")
        return message, SourceRecord(
            topic=self.topic,
            key=self.key_of(message),
            value=to_json(message),
            headers=(type_header(message),),
            original=data,
        )

    async def _write_once(self, record: SourceRecord, digest: str) -> bool:
        """Write a record and return True, or return False if it is a duplicate."""
        while digest in self._writing:  # the sender timed out, reconnected and resent the message
            await self._writing[digest].wait()
        if self._duplicates.is_duplicate(digest, now_ms := wall_ms()):
            self.task.count_duplicate()
            return False

        if self.duplicates_window_ms:
            partition, offset = position_of(digest, now_ms)
            record = record.replace(source_partition=partition, source_offset=offset)

        self._writing[digest] = asyncio.Event()
        try:
            if await self.task.offer(record):
                self._duplicates.add(digest, wall_ms())
        finally:
            self._writing.pop(digest).set()
        return True

    def _acknowledgements(self, message: Message, error: Hl7Error | None) -> list[bytes]:
        time = _hl7_time(wall_ms() // 1000)
        return [
            acknowledge(message, code, error, mode=self.ack_mode, time=time, control_id=token_hex(10))
            for code in codes_for(message, self.ack_mode, is_accepted=error is None)
        ]

    def _log_rejection(self, connection: Inbound, error: Hl7Error, now_ms: int) -> None:
        self._refused_count += 1
        if abs(now_ms - self._logged_ms) >= _LOG_INTERVAL_MS:
            self._logged_ms = now_ms
            text = "%s rejected a message from %s (%d so far): %s"
            _log.warning(text, self._name, connection.peer, self._refused_count, error)


def _response(frame: Frame, acks: list[bytes], message_count: int) -> bytes:
    """Build the response to a frame.

    If the frame held several messages, their acknowledgements are sent together in a single frame.
    """
    if frame.is_stray or (message_count and not acks):
        return b""

    if is_batch(frame.data):
        acks = [acknowledge_batch(frame.data, acks)]
    elif message_count > 1:
        acks = [b"".join(acks)]
    return b"".join(b"\x0b%b\x1c\r" % ack.replace(b"\x1c", b"") for ack in acks)


@lru_cache(1)
def _hl7_time(wall_s: int) -> str:
    return datetime.fromtimestamp(wall_s, UTC).strftime("%Y%m%d%H%M%S+0000")


def _count_parts(message: Message) -> int:
    return len(message.segments) + sum(map(message.to_text().count, message.delimiters.characters[:5]))

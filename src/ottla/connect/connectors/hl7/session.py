"""Matches the acknowledgements on a sink's connection to the messages that were sent on it."""

import asyncio
import logging
from collections.abc import Callable
from typing import Final, NamedTuple

from ottla.connect.api.errors import DataError
from ottla.connect.connectors.hl7.acknowledgements import Acknowledgement, read_acknowledgement
from ottla.connect.connectors.hl7.connection import Connection
from ottla.connect.connectors.hl7.frames import COMMIT_ACK
from ottla.schemas.hl7.errors import Hl7Error

_IDS_MAX: Final = 100_000
_UNDECIDED_BYTES_MAX: Final = 2**24
_LAST_RESPONSES_S: Final = 1
_ADVICE: Final = "If the receiver always behaves this way, change ack.mode"
_RELEASE_2: Final = "responded in MLLP release 2, which isn't supported. Switch it to release 1"
_log = logging.getLogger("ottla.connect")


class Outbound(NamedTuple):
    """A message to send to the receiver."""

    frame: bytes
    control_id: str
    """MSH-10, or an empty string if the session ignores control ids."""
    reject: Callable[[DataError], None]


class Session:
    """Reads acknowledgements in the background, because a rejection can arrive at any time after `CA`."""

    def __init__(self, connection: Connection, *, matches_ids: bool) -> None:
        self._connection = connection
        self._matches_ids = matches_ids
        self._sent_ids: set[int] = set()
        """Hashes of the control ids sent on this connection. Each id may still get a second
        acknowledgement."""
        self._waiting: tuple[Outbound, asyncio.Future[Acknowledgement | None]] | None = None
        self._undecided: dict[str, Outbound] = {}
        """Recent messages that have received `CA` and are still awaiting an application acknowledgement."""
        self._undecided_bytes = 0
        self.problem = ""
        """Why the last message wasn't acknowledged, worded to complete a sentence that starts "The
        receiver"."""
        self._reading = asyncio.create_task(self._read())
        self._reading.add_done_callback(lambda _: self._end_wait(None))

    @property
    def is_reused(self) -> bool:
        return len(self._sent_ids) > 1

    def can_send(self, message: Outbound) -> bool:
        is_spent = hash(message.control_id) in self._sent_ids or len(self._sent_ids) >= _IDS_MAX
        return not (is_spent or self._reading.done() or self._connection.is_closed)

    async def _send(self, message: Outbound) -> None:
        self._sent_ids.add(hash(message.control_id))
        await self._connection.send(message.frame)

    async def exchange(self, message: Outbound) -> Acknowledgement | None:
        """Send a message and return its first acknowledgement, or None if the session ends first.

        Raises OSError if the message can't be sent.
        """
        assert not self._reading.done(), "the session is new, or has just passed `can_send`"
        self.problem = f"did not acknowledge the message within ack.timeout.ms. {_ADVICE}"
        ack: asyncio.Future[Acknowledgement | None] = asyncio.get_running_loop().create_future()
        self._waiting = message, ack
        await self._send(message)

        if (received := await ack) is None:
            self._reading.result()  # raises the reader's error, if it had one
        return received

    async def finish(self) -> None:
        """Close the connection, after waiting briefly for any outstanding application acknowledgements."""
        if self._undecided:
            self._connection.stop_sending()
            await asyncio.wait([self._reading], timeout=_LAST_RESPONSES_S)
        self.close()

    async def hand_over(self, message: Outbound) -> None:
        """Send a message without waiting for an acknowledgement.

        If the receiver sends a negative acknowledgement anyway, the message is still rejected. Raises OSError
        if the message can't be sent.
        """
        await self._send(message)
        self._keep(message)

    def close(self) -> None:
        self._reading.cancel()
        self._connection.close()

    async def _read(self) -> None:
        try:
            while frame := await self._connection.receive():
                if frame.is_stray and frame.error:
                    raise frame.error
                if frame.data == COMMIT_ACK:  # it names no message, but an HL7 acknowledgement may follow
                    self.problem = _RELEASE_2
                    continue

                ack = read_acknowledgement(frame.data)
                if ack is not None and self._match(ack):
                    continue

                self.problem = f"responded, but without the message's MSH-10 in MSA-2. {_ADVICE}"
                if ack is not None and not ack.is_positive:
                    text = "The receiver %s returned %s, but its MSA-2 doesn't match any known message."
                    _log.warning(text, self._connection.peer, ack.code)
                    if not ack.control_id:
                        return  # reconnect, so that the next rejection can't be for an earlier message
            if self.problem != _RELEASE_2:
                self.problem = "closed the connection before acknowledging the message"
        except OSError:
            self.problem = "dropped the connection"
        except Hl7Error:
            self.problem = "did not respond in MLLP. Check port and ssl.enabled"

    def _match(self, ack: Acknowledgement) -> bool:
        """Apply an acknowledgement to its message. Return False if there is no such message."""
        control_id = ack.control_id if self._matches_ids else ""
        if self._waiting is not None:
            message, _ = self._waiting
            # A receiver that can't parse a message does not know its control id.
            if control_id == message.control_id or not (control_id or ack.is_positive or self.is_reused):
                self._end_wait(ack)
                if ack.code == "CA":
                    self._keep(message)
                return True

        if control_id not in self._undecided:
            return False
        if ack.code != "CA":
            message = self._forget(control_id)
            if not ack.is_positive:
                message.reject(ack.refusal(" after it had accepted the message"))
        return True

    def _end_wait(self, ack: Acknowledgement | None) -> None:
        if self._waiting is not None:
            _, result = self._waiting
            self._waiting = None
            if not result.cancelled():  # as it is after a timeout
                result.set_result(ack)

    def _keep(self, message: Outbound) -> None:
        while self._undecided_bytes > _UNDECIDED_BYTES_MAX:
            self._forget(next(iter(self._undecided)))
        self._undecided[message.control_id] = message
        self._undecided_bytes += len(message.frame)

    def _forget(self, control_id: str) -> Outbound:
        message = self._undecided.pop(control_id)
        self._undecided_bytes -= len(message.frame)
        return message

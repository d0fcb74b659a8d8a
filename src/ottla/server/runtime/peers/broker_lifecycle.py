"""Registers a broker with the controller, sends heartbeats, and requests a controlled shutdown.

Like Kafka's `BrokerLifecycleManager`, this module sends a heartbeat every `broker.heartbeat.interval.ms`.
Heartbeats are much more frequent while the broker is waiting to be unfenced or to shut down.
"""

import asyncio
import logging
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from math import inf

from ottla.protocol.errors import ErrorCode
from ottla.protocol.uuid import Uuid
from ottla.protocol.wire.messages.broker_heartbeat_request import BrokerHeartbeatRequest
from ottla.protocol.wire.messages.broker_registration_request import BrokerRegistrationRequest
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.peers.controller_channel import ControllerChannel, ControllerUnreachable
from ottla.server.runtime.peers.refusals import HEARTBEAT, REGISTRATION, advice

_log = logging.getLogger("kafka.server.BrokerLifecycleManager")
_WAITING_INTERVAL_S = 0.01
_SHUTDOWN_TIMEOUT_MS = 300_000
"""How long a broker waits for an active controller to confirm its shutdown, as in Kafka."""
_ABSENT_MAX_S = 2.0
"""How long a stopping broker waits when there is no active controller. This is longer than an election
takes."""
_LEAVING_CHECK_S = 0.1


class RegistrationFailed(Exception):
    """The controller rejected the registration or didn't respond in time, so the node must stop."""


@dataclass(slots=True)
class BrokerLifecycle:
    """Drives one broker through STARTING, RECOVERY, RUNNING, PENDING_CONTROLLED_SHUTDOWN."""

    broker_id: int
    channel: ControllerChannel
    registration: Callable[[], BrokerRegistrationRequest]
    metadata_offset: Callable[[], int]
    """Returns the offset of the last image that this broker has published."""
    clock: Clock
    heartbeat_interval_ms: int
    session_timeout_ms: int
    registration_timeout_ms: int
    offline_dirs: Callable[[], list[Uuid]] = list
    reported_offline: set[Uuid] = field(default_factory=set)
    """The failed log directories that have already been reported to the controller."""
    epoch: int = -1
    ready: bool = False
    """Whether the logs have been recovered, so that the broker can be unfenced."""
    is_disk_hanging: bool = False
    """Whether the broker is asking to be fenced because its disk is hanging (see `hanging_disk.py`)."""
    leaving: bool = False
    caught_up: asyncio.Event = field(default_factory=asyncio.Event)
    unfenced: asyncio.Event = field(default_factory=asyncio.Event)
    may_stop: asyncio.Event = field(default_factory=asyncio.Event)
    _is_refused: bool = False
    """Whether the controller rejected the last heartbeat with a non-retriable error."""
    _wake: asyncio.Event = field(default_factory=asyncio.Event)
    _renewed: asyncio.Event = field(default_factory=asyncio.Event)
    _session_end_ms: float = -inf
    """The monotonic time until which the last heartbeat keeps the broker unfenced."""

    @property
    def may_be_fenced(self) -> bool:
        """Whether the session has expired. An isolated broker is never told that it has been fenced."""
        return self.clock.mono_ms() > self._session_end_ms

    async def register(self) -> None:
        """Register the broker, and store its new epoch. Raises RegistrationFailed."""
        deadline_ms = self.clock.mono_ms() + self.registration_timeout_ms
        reason = ""
        while True:
            remaining_s = (deadline_ms - self.clock.mono_ms()) / 1000
            if remaining_s <= 0:
                raise RegistrationFailed(
                    f"Shutting down because we were unable to register with the controller quorum: {reason}"
                )

            try:
                response = await self.channel.request(self.registration(), remaining_s)
            except ControllerUnreachable as error:
                _log.warning("Unable to register broker %d.", self.broker_id)
                reason = str(error)
                continue

            code = ErrorCode(response.error_code)
            if code is ErrorCode.NONE:
                break
            reason = f"the controller returned error {code.name}{advice(REGISTRATION, code)}"
            _log.info("Unable to register broker %d because %s", self.broker_id, reason)
            await asyncio.sleep(min(remaining_s, self.heartbeat_interval_ms / 1000))

        self.epoch = response.broker_epoch
        _log.info("Successfully registered broker %d with broker epoch %d", self.broker_id, self.epoch)

    async def run(self) -> None:
        """Send heartbeats until the controller allows the broker to stop."""
        while not self.may_stop.is_set():
            self._wake.clear()
            self._is_refused = not await self._send_heartbeat()

            waiting = not self._is_refused and (not self.unfenced.is_set() or self.leaving)
            pause_s = _WAITING_INTERVAL_S if waiting else self.heartbeat_interval_ms / 1000
            try:
                async with asyncio.timeout(pause_s):
                    await self._wake.wait()
            except TimeoutError:
                pass

    def set_ready(self) -> None:
        self.ready = True
        self._wake.set()

    def set_disk_hanging(self, *, is_hanging: bool) -> None:
        self.is_disk_hanging = is_hanging
        self._wake.set()

    async def wait_for_session(self) -> None:
        """Wait for a heartbeat response which confirms that the broker isn't fenced."""
        self._renewed.clear()
        await self._renewed.wait()

    async def leave(self) -> bool:
        """Ask the controller for a controlled shutdown, and return whether it was confirmed."""
        _log.info("Beginning controlled shutdown.")
        self.leaving = True
        self._wake.set()

        deadline_ms = self.clock.mono_ms() + _SHUTDOWN_TIMEOUT_MS
        while self.clock.mono_ms() < deadline_ms:
            with suppress(TimeoutError):
                async with asyncio.timeout(_LEAVING_CHECK_S):
                    await self.may_stop.wait()
                    return True
            if self._is_refused or self.channel.absent_s >= _ABSENT_MAX_S:
                break

        _log.warning("No active controller confirmed the shutdown, so stopping without a handover.")
        return False

    def send_heartbeat_soon(self) -> None:
        """Send the next heartbeat immediately, because there is something new to report."""
        self._wake.set()

    async def _send_heartbeat(self) -> bool:
        """Send a heartbeat. Return False if the controller rejects it with a non-retriable error."""
        offline = self.offline_dirs()
        request = BrokerHeartbeatRequest(
            broker_id=self.broker_id,
            broker_epoch=self.epoch,
            current_metadata_offset=self.metadata_offset(),
            want_fence=not self.ready or self.is_disk_hanging,
            want_shut_down=self.leaving,
            offline_log_dirs=[*offline],
        )

        try:
            response = await self.channel.request(request, self.session_timeout_ms / 2000)
        except ControllerUnreachable:
            _log.warning("Unable to send broker heartbeat for %d. Retrying.", self.broker_id)
            self._wake.set()
            return True

        error = ErrorCode(response.error_code)
        if error is not ErrorCode.NONE:
            _log.warning(
                "Broker %d sent a heartbeat request but received error %s%s",
                self.broker_id,
                error.name,
                advice(HEARTBEAT, error) or ".",
            )
            return False

        self.reported_offline.update(offline)
        self._session_end_ms = -inf if response.is_fenced else self.clock.mono_ms() + self.session_timeout_ms
        if not response.is_fenced:
            self._renewed.set()

        if response.is_caught_up and not self.caught_up.is_set():
            _log.info("The broker has caught up. Transitioning from STARTING to RECOVERY.")
            self.caught_up.set()
        if not response.is_fenced and not self.unfenced.is_set():
            _log.info("The broker has been unfenced. Transitioning from RECOVERY to RUNNING.")
            self.unfenced.set()
        if response.should_shut_down and self.leaving:
            _log.info("The controller has asked us to exit controlled shutdown.")
            self.may_stop.set()
        return True

"""A connection to an MQTT server, using a `paho-mqtt` client that runs on the task's event loop."""

import asyncio
import logging
import socket
import ssl
from collections.abc import Callable
from contextlib import suppress
from typing import Any, Final, Literal

from paho.mqtt.client import Client, ConnectFlags, DisconnectFlags, MQTTv5, MQTTv311
from paho.mqtt.enums import CallbackAPIVersion, MQTTErrorCode
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties
from paho.mqtt.reasoncodes import ReasonCode

from ottla.connect import ConnectError, Retry
from ottla.connect.api.errors import explain
from ottla.connect.connectors.mqtt.config import MqttConfig, Server
from ottla.connect.connectors.mqtt.properties import without_unreadable_properties

_log = logging.getLogger(__name__)
_QOS_BITS: Final = 0b110
_PACKETS_PER_READ: Final = 500
_RECEIVE_MAXIMUM: Final = 1_000
"""How many unacknowledged messages an MQTT 5 server may send."""
_VERSION_5_RESPONSE_S: Final = 5
"""How long a source waits before it tries 3.1.1. Some old servers misread CONNECT, and wait for more."""
NEVER_EXPIRES: Final = 0xFFFF_FFFF
PACKET_TOO_LARGE: Final = 0x95
_FIRST_FAILURE: Final = 0x80
_UNSUPPORTED_VERSION: Final = 0x84
_LOGIN: Final = "Check mqtt.username and mqtt.password."
_ADVICE_BY_REFUSAL: Final = {
    0x85: "Change mqtt.client.id.",
    0x86: _LOGIN,
    0x87: _LOGIN,
}
_FALLBACK: Final = (
    "%s refuses MQTT 5, so the connector uses 3.1.1. That version can't report a forbidden message to a "
    "sink, and repeats retained messages whenever a source reconnects. To accept this, set "
    "mqtt.version=3.1.1."
)


class Closed(Retry):
    """The server closed the connection, either without giving a reason or because a packet was too large."""


class TooLarge(Closed):
    """The server reported that a packet was too large."""


class Disconnected(Retry):
    """The server closed the connection with any other reason code."""

    def __init__(self, text: str, code: int) -> None:
        super().__init__(text)
        self.code = code


class _VersionRefused(ConnectError):
    """The server reported that it doesn't support the protocol version."""


class _Client(Client):
    _logged_properties: frozenset[str] = frozenset()

    def ping(self) -> None:
        """Send a keep-alive.

        We avoid Paho's `loop_misc`, because it would close the connection while reading is paused.
        """
        self._send_pingreq()

    def _handle_publish(self) -> MQTTErrorCode:
        """Handle PUBLISH, dropping any properties that Paho can't parse.

        Otherwise Paho would reject the message, and the server would resend it forever.
        """
        try:
            return super()._handle_publish()
        except Exception:  # the exception type varies with the property and the Paho version
            if self.protocol != MQTTv5:
                raise
            self._remove_unreadable_properties()
            return super()._handle_publish()

    def _remove_unreadable_properties(self) -> None:
        packet, names = without_unreadable_properties(
            bytes(self._in_packet["packet"]), has_packet_id=bool(self._in_packet["command"] & _QOS_BITS)
        )
        self._in_packet["packet"] = bytearray(packet)
        for name in sorted(names - self._logged_properties):
            _log.warning(
                "An MQTT message has a %s that can't be parsed, and is delivered without that property. "
                "This is logged once per connection.",
                name,
            )
        self._logged_properties |= names

    def _handle_pubrec(self) -> MQTTErrorCode:
        """Handle PUBREC ourselves if it carries an error code, which Paho would treat as success."""
        return self._handle_refusal() if self._is_refusal() else super()._handle_pubrec()

    def _handle_pubackcomp(self, cmd: Literal["PUBACK", "PUBCOMP"]) -> MQTTErrorCode:
        """Handle PUBACK and PUBCOMP, including Mosquitto's "too large" error, which Paho can't parse."""
        is_refusal = cmd == "PUBACK" and self._is_refusal()
        return self._handle_refusal() if is_refusal else super()._handle_pubackcomp(cmd)

    def _is_refusal(self) -> bool:
        packet = self._in_packet["packet"]
        return len(packet) > 2 and packet[2] >= _FIRST_FAILURE

    def _handle_refusal(self) -> MQTTErrorCode:
        packet = self._in_packet["packet"]
        kind = PacketTypes.DISCONNECT if packet[2] == PACKET_TOO_LARGE else PacketTypes.PUBACK
        properties = Properties(kind)  # type: ignore[no-untyped-call]
        reason = ReasonCode(kind, identifier=packet[2])
        return self._do_on_publish(int.from_bytes(packet[:2], "big"), reason, properties)


class _TlsSocket(ssl.SSLSocket):
    """A TLS socket that closes itself after a failed handshake, because Paho doesn't close it."""

    def do_handshake(self, block: bool = False) -> None:
        try:
            super().do_handshake(block)
        except OSError:
            self.close()
            raise


class Connection:
    """A connection that never reconnects, so that a late acknowledgement can't reach a new session.

    After a failure, `until` raises Retry or ConnectError.
    """

    def __init__(self, config: MqttConfig, client_id: str, version: str, *, is_clean: bool) -> None:
        self._config = config
        self._is_clean = is_clean
        self._loop = asyncio.get_running_loop()
        self.is_version_5 = version == "5"
        self.client = _Client(
            CallbackAPIVersion.VERSION2,
            client_id,
            clean_session=None if self.is_version_5 else is_clean,
            protocol=MQTTv5 if self.is_version_5 else MQTTv311,
            reconnect_on_failure=False,
            manual_ack=True,
        )
        self.has_session: bool | None = None
        """Whether the server resumed an earlier session. None until the server accepts the connection."""
        self.limits: Properties | None = None
        """The limits that an MQTT 5 server has announced."""
        self.error: ConnectError | None = None

        self._has_response = False
        self._changed = asyncio.Event()
        self._socket: Any = None
        self._is_reading = self._is_writing = False
        self._event_count = self._unanswered_pings = 0
        self._ping_timer: asyncio.TimerHandle | None = None

    @property
    def session_expiry_s(self) -> int:
        """How long the server keeps a persistent session. Only an MQTT 5 server can announce a limit."""
        return getattr(self.limits, "SessionExpiryInterval", NEVER_EXPIRES)

    @property
    def was_dropped(self) -> bool:
        """Whether the server took the connection, but gave no valid response to CONNECT."""
        return (self.error is not None or self._socket is not None) and not self._has_response

    async def open(self, server: Server, response_timeout_s: float | None = None) -> None:
        """Connect and authenticate, raising Retry or ConnectError on failure."""
        self.name = f"The MQTT server {server}"
        try:
            async with asyncio.timeout(self._config.mqtt_connect_timeout_seconds):
                await asyncio.to_thread(self._connect, server)
                self._attach()
                async with asyncio.timeout(response_timeout_s):
                    await self.until(lambda: self.has_session is not None)
        except ssl.SSLCertVerificationError as error:
            raise ConnectError(
                f"{self.name} has a certificate that is not trusted: {error.verify_message}. Check "
                "mqtt.ssl.trust.store.path and the name in mqtt.server.uri."
            ) from None
        except OSError as error:
            raise Retry(f"{self.name} can't be reached: {error.strerror or 'it does not respond'}") from None

    async def until(self, condition: Callable[[], object]) -> None:
        """Wait until `condition` is true, checking it again after each `notify`."""
        while self.error is None:
            if condition():
                return
            self._changed.clear()
            await self._changed.wait()
        raise self.error

    def notify(self) -> None:
        """Wake up `until`. Every callback that could affect a waiter's condition must call this."""
        self._event_count += 1
        self._changed.set()

    def fail(self, error: ConnectError) -> None:
        self.error = self.error or error
        self.notify()

    def set_reading(self, is_reading: bool) -> None:
        """Pause or resume reading. Keep-alives are still sent while reading is paused."""
        if self._socket is None or is_reading == self._is_reading:
            return

        self._is_reading = is_reading
        if is_reading:
            self._loop.add_reader(self._socket, self._read)
            self._loop.call_soon(self._read)  # TLS may have buffered data
        else:
            self._loop.remove_reader(self._socket)

    def close(self) -> None:
        """Send any remaining acknowledgements and disconnect. A persistent session stays on the server."""
        self.fail(Retry("The connection to the MQTT server is closed."))
        if self._socket is not None:
            self.client.disconnect()
            self._write()
        if (remaining := self._socket) is not None:
            self._detach()
            remaining.close()

    def _connect(self, server: Server) -> None:
        config = self._config
        client = self.client
        client.connect_timeout = config.mqtt_connect_timeout_seconds
        client.max_inflight_messages = 0  # the publisher has its own limit

        if server.uses_tls:
            context = config.tls_context()
            context.sslsocket_class = _TlsSocket
            client.tls_set_context(context)
        if config.mqtt_username:
            client.username_pw_set(
                config.mqtt_username, config.mqtt_password.value if config.mqtt_password else None
            )

        options: dict[str, Any] = {}
        if self.is_version_5:
            properties = Properties(PacketTypes.CONNECT)  # type: ignore[no-untyped-call]
            properties.ReceiveMaximum = _RECEIVE_MAXIMUM
            properties.SessionExpiryInterval = 0 if self._is_clean else NEVER_EXPIRES
            options = {"clean_start": self._is_clean, "properties": properties}
        client.connect(server.host, server.port, config.mqtt_keepalive_interval_seconds, **options)

    def _attach(self) -> None:
        client = self.client
        self._socket = client.socket()
        if self._socket is None:
            self.error = Retry(f"{self.name} closed the connection.{self._version_advice}")
            raise self.error

        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        client.on_connect = self._on_connect
        client.on_disconnect = self._on_disconnect
        client.on_socket_close = lambda *_: self._detach()
        client.on_socket_register_write = self._on_output

        self.set_reading(True)
        self._write()

    def _detach(self) -> None:
        if self._socket is not None:
            self._loop.remove_reader(self._socket)
            self._loop.remove_writer(self._socket)
        if self._ping_timer is not None:
            self._ping_timer.cancel()
        self._socket = None
        self._is_reading = False

    def _read(self) -> None:
        self._unanswered_pings = 0
        for _ in range(_PACKETS_PER_READ):
            if not self._is_reading:
                return
            event_count = self._event_count
            try:
                self.client.loop_read()
            except Exception as error:  # noqa: BLE001  # Paho raises many types for a malformed packet
                text = f"{self.name} sent data that is not valid MQTT: {explain(error)}"
                self.fail(Retry(text + self._version_advice))
                self.set_reading(False)

            has_more = isinstance(self._socket, ssl.SSLSocket) and self._socket.pending()
            if event_count == self._event_count and not has_more:
                return
        self._loop.call_soon(self._read)

    @property
    def _version_advice(self) -> str:
        """A sentence to append to a failure that an unsupported protocol version could explain."""
        is_fallback = not (self.is_version_5 or self._config.mqtt_version)
        if self.has_session is not None or is_fallback:
            return ""
        used, other = ("5", "3.1.1") if self.is_version_5 else ("3.1.1", "5")
        return f" If it doesn't support MQTT {used}, set mqtt.version={other}."

    def _on_output(self, *_: object) -> None:
        self._loop.call_soon(self._write)

    def _write(self) -> None:
        self.client.loop_write()
        if self._socket is not None and self.client.want_write() != self._is_writing:
            self._is_writing = not self._is_writing
            if self._is_writing:
                self._loop.add_writer(self._socket, self._write)
            else:
                self._loop.remove_writer(self._socket)
        elif self._is_writing:  # our ping is queued behind a large message that the server is reading
            self._unanswered_pings = 0

    def _keep_alive(self, interval_s: float) -> None:
        if self._unanswered_pings >= 2:
            self.fail(Retry(f"{self.name} is not responding to keep-alives."))
            return

        self._unanswered_pings += self._is_reading
        self.client.ping()
        self._ping_timer = self._loop.call_later(interval_s, self._keep_alive, interval_s)

    def _on_connect(
        self, _client: Client, _data: None, flags: ConnectFlags, reason: ReasonCode, limits: Properties | None
    ) -> None:
        self._has_response = True
        if reason.is_failure:
            text = f"{self.name} refused the connection: {reason}.{_redirection(limits)}"
            if reason.value == _UNSUPPORTED_VERSION:
                self.fail(_VersionRefused(f"{text} Change mqtt.version."))
                return
            advice = _ADVICE_BY_REFUSAL.get(reason.value)
            self.fail(ConnectError(f"{text} {advice}") if advice else Retry(text))
            return

        self.has_session = flags.session_present
        self.limits = limits
        interval_s = (
            getattr(limits, "ServerKeepAlive", 0) or self._config.mqtt_keepalive_interval_seconds
        ) / 2
        self._ping_timer = self._loop.call_later(interval_s, self._keep_alive, interval_s)
        self.notify()

    def _on_disconnect(
        self,
        _client: Client,
        _data: None,
        flags: DisconnectFlags,
        reason: ReasonCode,
        details: Properties | None,
    ) -> None:
        if flags.is_disconnect_packet_from_server:
            cause = f"Its reason: {reason}.{_redirection(details)}"
        elif self.has_session is None:
            cause = "Check whether it expects TLS or a client certificate."
        else:
            cause = (
                "If this keeps happening, check its log: another client may be using the same mqtt.client.id."
            )

        text = f"{self.name} closed the connection. {cause}{self._version_advice}"
        if not flags.is_disconnect_packet_from_server:
            self.fail(Closed(text))
        elif reason.value == PACKET_TOO_LARGE:
            self.fail(TooLarge(text))
        else:
            self.fail(Disconnected(text, reason.value))


def _redirection(properties: Properties | None) -> str:
    """Return a sentence about the other server that CONNACK or DISCONNECT names, if any.

    We don't follow the reference, because the credentials are meant only for the configured servers.
    """
    other = getattr(properties, "ServerReference", "")
    return f" It refers to {other!r}, which you can add to mqtt.server.uri." if other else ""


async def connect(
    config: MqttConfig,
    client_id: str,
    *,
    is_clean: bool,
    prepare: Callable[[Connection], object],
    falls_back_if_dropped: bool = False,
) -> Connection:
    """Try each configured server in turn, and return the first connection that succeeds.

    Args:
        prepare: Installs the callbacks before connecting. They can't be installed afterwards, because the
            server starts sending a resumed session's messages immediately.
        falls_back_if_dropped: Whether to try 3.1.1 if the server just closes the connection or stays silent,
            as some old ones do. An outage looks the same, so this doesn't suit a sink, for which 3.1.1 can
            lose messages.

    Raises:
        Retry: If no server is available.
        ConnectError: If retrying wouldn't help, for example because the credentials are wrong.
    """

    async def connect_to(server: Server, version: str, *fallbacks: str) -> Connection:
        connection = Connection(config, client_id, version, is_clean=is_clean)
        prepare(connection)
        try:
            await connection.open(
                server, _VERSION_5_RESPONSE_S if fallbacks and falls_back_if_dropped else None
            )
        except BaseException as error:
            is_dropped = falls_back_if_dropped and connection.was_dropped and isinstance(error, Retry)
            connection.close()
            if not (fallbacks and (is_dropped or isinstance(error, _VersionRefused))):
                raise
            connection = await connect_to(server, *fallbacks)
            _log.warning(_FALLBACK, connection.name)
        return connection

    versions = [config.mqtt_version] if config.mqtt_version else ["5", "3.1.1"]
    *others, last = config.servers
    for server in others:
        with suppress(Retry):
            return await connect_to(server, *versions)
    return await connect_to(last, *versions)

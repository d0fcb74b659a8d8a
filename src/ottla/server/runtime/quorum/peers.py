"""Sends the Raft core's requests to the other replicas of the metadata log."""

from collections.abc import Callable

from ottla.net.channel import Channel, Disconnected, ResponseTimedOut, Traffic, Unreachable
from ottla.net.dialer import Dialer
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.primitives import UnsupportedVersion
from ottla.server.core.raft.effects import Send
from ottla.server.core.raft.events import RequestFailed, ResponseReceived
from ottla.server.core.raft.voters import Node
from ottla.server.runtime.loop.tasks import Tasks


class QuorumPeers:
    """Sends the request for each `Send` effect, and reports its outcome.

    Connections are reused, but each carries only one request at a time. A new connection is opened if none is
    idle, so a vote request never waits behind a fetch that the old leader has parked.
    """

    def __init__(
        self,
        client_id: str,
        listener: str,
        timeout_ms: int,
        dialer: Dialer,
        tasks: Tasks,
        on_outcome: Callable[[ResponseReceived | RequestFailed], None],
    ) -> None:
        self._client_id = client_id
        self._listener = listener
        self._timeout_s = timeout_ms / 1000
        self._dialer = dialer
        self._tasks = tasks
        self._on_outcome = on_outcome
        self._idle: dict[Node, Channel] = {}
        self.traffic = Traffic()

    def send(self, effect: Send) -> None:
        self._tasks.start(self._request(effect))

    def close(self) -> None:
        for channel in self._idle.values():
            channel.close()
        self._idle.clear()

    async def _request(self, sent: Send) -> None:
        try:
            response = await self._exchange(sent.destination, sent.request)
        except Unreachable:
            self._on_outcome(RequestFailed(sent.correlation_id, ErrorCode.BROKER_NOT_AVAILABLE))
        except ResponseTimedOut:
            self._on_outcome(RequestFailed(sent.correlation_id, ErrorCode.REQUEST_TIMED_OUT))
        except Disconnected:
            self._on_outcome(RequestFailed(sent.correlation_id, ErrorCode.NETWORK_EXCEPTION))
        except UnsupportedVersion:
            self._on_outcome(RequestFailed(sent.correlation_id, ErrorCode.UNSUPPORTED_VERSION))
        else:
            self._on_outcome(ResponseReceived(sent.correlation_id, response))

    async def _exchange(self, peer: Node, request: Message) -> Message:
        """Send a request, and return its response. Raises Disconnected, UnsupportedVersion."""
        channel = self._idle.pop(peer, None)
        try:
            if channel is None or channel.closed:
                channel = await self._dialer.connect(
                    self._listener, peer.host, peer.port, self._client_id, timeout_s=self._timeout_s
                )
                channel.traffic = self.traffic
            response: Message = await channel.request(request, timeout_s=self._timeout_s)
        except BaseException:
            if channel is not None:
                channel.close()
            raise

        other = self._idle.get(peer)
        if other is not None:
            other.close()
        self._idle[peer] = channel
        return response

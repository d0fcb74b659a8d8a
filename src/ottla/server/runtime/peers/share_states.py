"""Sends commands to local or remote share coordinators (`DefaultStatePersister`)."""

import logging
from collections import defaultdict
from collections.abc import Callable
from functools import partial
from typing import Any, Final, NamedTuple, Protocol, TypeVar

from ottla.host.ports import Entropy
from ottla.net.backoff import Backoff
from ottla.net.channel import Disconnected
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.messages.delete_share_group_state_request import (
    DeleteShareGroupStateRequest,
    DeleteStateData,
)
from ottla.protocol.wire.messages.initialize_share_group_state_request import (
    InitializeShareGroupStateRequest,
    InitializeStateData,
)
from ottla.protocol.wire.messages.read_share_group_state_request import (
    ReadShareGroupStateRequest,
    ReadStateData,
)
from ottla.protocol.wire.messages.read_share_group_state_summary_request import (
    ReadShareGroupStateSummaryRequest,
    ReadStateSummaryData,
)
from ottla.protocol.wire.messages.write_share_group_state_request import (
    WriteShareGroupStateRequest,
    WriteStateData,
)
from ottla.protocol.wire.primitives import UnsupportedVersion
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.shares.coordinator.config import ShareCoordinatorConfig
from ottla.server.core.shares.coordinator.context import SharesContext
from ottla.server.core.shares.coordinator.delete import DeleteState
from ottla.server.core.shares.coordinator.initialize import InitializeState
from ottla.server.core.shares.coordinator.read import ReadState
from ottla.server.core.shares.coordinator.summary import ReadSummary
from ottla.server.core.shares.coordinator.write import WriteState
from ottla.server.core.shares.partition_key import SharePartitionKey
from ottla.server.core.state_machine.decision import Command
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.runtime.coordinators.coordinators import Coordinators
from ottla.server.runtime.loop.deadlines import Deadlines
from ottla.server.runtime.loop.tasks import Tasks
from ottla.server.runtime.peers.broker_channels import BrokerChannels
from ottla.server.runtime.peers.outbox import Outbox

_log = logging.getLogger("org.apache.kafka.server.share.persister.PersisterStateManager")
_BACKOFF: Final = Backoff(initial_ms=20, max_ms=1_000)
_WAIT_MAX_MS: Final = 10_000
_RETRIABLE: Final = frozenset(
    {
        ErrorCode.COORDINATOR_NOT_AVAILABLE,
        ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
        ErrorCode.NOT_COORDINATOR,
        ErrorCode.NETWORK_EXCEPTION,
    }
)
_REQUESTS: Final[dict[type, tuple[Any, Any]]] = {
    InitializeState: (InitializeShareGroupStateRequest, InitializeStateData),
    ReadState: (ReadShareGroupStateRequest, ReadStateData),
    WriteState: (WriteShareGroupStateRequest, WriteStateData),
    DeleteState: (DeleteShareGroupStateRequest, DeleteStateData),
    ReadSummary: (ReadShareGroupStateSummaryRequest, ReadStateSummaryData),
}
"""Maps each command type to its request class and the class of that request's topic entries."""
Result = TypeVar("Result")
ResultType = TypeVar("ResultType", covariant=True)


class ShareCommand(Command[SharesContext, ResultType], Protocol[ResultType]):
    """A command for one partition, whose data and result use the matching Kafka request's types."""

    @property
    def key(self) -> SharePartitionKey: ...
    @property
    def data(self) -> Any: ...


class _Sent(NamedTuple):
    """A command that has been sent and is still waiting for its final result."""

    command: ShareCommand[Any]
    result: Deferred[Any]
    waited_ms: int = 0
    failures: int = 0


class ShareStates:
    """Sends commands to their share coordinators, and retries while a coordinator is unavailable."""

    def __init__(
        self,
        broker_id: int,
        coordinators: Coordinators[ShareCoordinatorConfig],
        image: Callable[[], MetadataImage],
        channels: BrokerChannels,
        deadlines: Deadlines,
        tasks: Tasks,
        entropy: Entropy,
        create_topic: Callable[[str], None],
    ) -> None:
        """`coordinators` are this broker's share coordinators.

        `create_topic` creates their internal topic.
        """
        self._broker_id = broker_id
        self._coordinators = coordinators
        self._image = image
        self._channels = channels
        self._deadlines = deadlines
        self._create_topic = create_topic
        self._entropy = entropy
        self._outbox = Outbox(self._send_all, tasks)

    def submit(self, command: ShareCommand[Result]) -> Deferred[Result]:
        """Send a command, and return its deferred result, which includes the error if it fails."""
        sent = _Sent(command, Deferred())
        self._send(sent)
        return sent.result

    def _send(self, sent: _Sent) -> None:
        topic = self._coordinators.topic
        key = str(sent.command.key)
        index = self._coordinators.partition_for(key)
        if index is None:
            self._create_topic(topic)

        partition = None if index is None else self._image().topics.partition(topic, index)
        if partition is None or partition.leader < 0:
            self._refuse(sent, ErrorCode.COORDINATOR_NOT_AVAILABLE)
        elif partition.leader == self._broker_id:
            self._coordinators.submit(key, sent.command).on_result(partial(self._on_result, sent))
        else:
            self._outbox.add(partition.leader, sent)

    def _refuse(self, sent: _Sent, error: ErrorCode) -> None:
        self._on_result(sent, sent.command.refused(ApiError(error)))

    def _on_result(self, sent: _Sent, result: Any) -> None:
        if result.error_code not in _RETRIABLE or sent.waited_ms >= _WAIT_MAX_MS:
            sent.result.settle(result)
            return

        backoff_ms = _BACKOFF.delay_ms(sent.failures + 1, self._entropy)
        again = sent._replace(waited_ms=sent.waited_ms + backoff_ms, failures=sent.failures + 1)
        self._deadlines.after(backoff_ms, partial(self._send, again))

    async def _send_all(self, broker_id: int, items: list[_Sent]) -> None:
        """Send one request for each combination of group and command type."""
        requests: defaultdict[tuple[type, str], list[_Sent]] = defaultdict(list)
        for sent in items:
            requests[type(sent.command), sent.command.key.group_id].append(sent)

        for (command_class, group_id), batch in requests.items():
            request_class, topic_class = _REQUESTS[command_class]
            topics: dict[bytes, Any] = {}
            for sent in batch:
                topic_id = sent.command.key.topic_id
                topic = topics.setdefault(topic_id, topic_class(topic_id=topic_id))
                topic.partitions.append(sent.command.data)

            request = request_class(group_id=group_id, topics=list(topics.values()))
            results = await self._request(broker_id, request)

            for sent in batch:
                result = results.get((sent.command.key.topic_id, sent.command.key.partition))
                if result is None:
                    self._refuse(sent, ErrorCode.NETWORK_EXCEPTION)
                else:
                    self._on_result(sent, result)

    async def _request(self, broker_id: int, request: Any) -> dict[tuple[bytes, int], Any]:
        """Return the results by topic id and partition, or an empty dict if there is no response."""
        timeout_s = self._coordinators.config.write_timeout_ms / 1000
        try:
            response = await self._channels.request(broker_id, request, timeout_s)
        except (Disconnected, UnsupportedVersion) as error:
            _log.warning("%s failed for broker %d: %s", type(request).__name__, broker_id, error)
            return {}

        return {
            (topic.topic_id, result.partition): result
            for topic in response.results
            for result in topic.partitions
        }

"""Sends partition leaders' ISR proposals to the controller in batches (`AlterPartitionManager`).

Only one request is in flight at a time. Proposals made in the meantime go out with the next request.
"""

import asyncio
import logging
from collections.abc import Callable
from itertools import islice

from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.alter_partition_request import (
    AlterPartitionRequest,
    BrokerState,
    PartitionData,
    TopicData,
)
from ottla.protocol.wire.messages.alter_partition_response import AlterPartitionResponse
from ottla.server.core.replication.leader import IsrResponse, ProposeIsr
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.tasks import Tasks
from ottla.server.runtime.partitions.partition import Partition
from ottla.server.runtime.peers.controller_channel import ControllerChannel, ControllerUnreachable

_log = logging.getLogger("kafka.server.DefaultAlterPartitionManager")
_RETRY_S = 0.05
_PROPOSALS_PER_REQUEST_MAX = 100
"""The maximum number of proposals in one request.

The controller handles each request in a single step, which blocks other requests.
"""
_Proposals = dict[tuple[bytes, int], tuple[Partition, ProposeIsr]]


class IsrProposals:
    """Sends ISR proposals, and passes each result to the partition that made the proposal."""

    def __init__(
        self,
        broker_id: int,
        broker_epoch: Callable[[], int],
        channel: ControllerChannel,
        clock: Clock,
        tasks: Tasks,
        timeout_s: float,
    ) -> None:
        self._broker_id = broker_id
        self._broker_epoch = broker_epoch
        self._channel = channel
        self._clock = clock
        self._tasks = tasks
        self._timeout_s = timeout_s
        self._waiting: _Proposals = {}
        self._sending = False

    def propose(self, partition: Partition, proposal: ProposeIsr) -> None:
        self._waiting[partition.topic_id, partition.topic_partition.partition] = partition, proposal
        if not self._sending:
            self._sending = True
            self._tasks.start(self._send())

    async def _send(self) -> None:
        try:
            while self._waiting:
                oldest = list(islice(self._waiting, _PROPOSALS_PER_REQUEST_MAX))
                proposals = {key: self._waiting.pop(key) for key in oldest}
                if not await self._ask(proposals):
                    await asyncio.sleep(_RETRY_S)
        finally:
            self._sending = False

    async def _ask(self, proposals: _Proposals) -> bool:
        """Send one request, and return whether the controller processed it."""
        try:
            response = await self._channel.request(self._request(proposals), self._timeout_s)
            error = ErrorCode(response.error_code)
        except ControllerUnreachable:
            response = AlterPartitionResponse()
            error = ErrorCode.REQUEST_TIMED_OUT

        responses = {
            (topic.topic_id, data.partition_index): data
            for topic in response.topics
            for data in topic.partitions
        }
        if error is not ErrorCode.NONE:
            _log.warning("AlterPartition failed with %s. Retrying.", error.name)

        for key, (partition, proposal) in proposals.items():
            data = responses.get(key)
            if data is None:
                result = IsrResponse(proposal, error if error.value else ErrorCode.UNKNOWN_SERVER_ERROR)
            else:
                result = IsrResponse(
                    proposal, ErrorCode(data.error_code), data.leader_epoch, data.partition_epoch, data.isr
                )
            _log_result(partition, result)
            partition.step(result, self._clock.now())
        return error is ErrorCode.NONE

    def _request(self, proposals: _Proposals) -> AlterPartitionRequest:
        topics: dict[bytes, TopicData] = {}
        for (topic_id, index), (partition, proposal) in proposals.items():
            topic = topics.setdefault(topic_id, TopicData(topic_id=topic_id))
            topic.partitions.append(
                PartitionData(
                    partition_index=index,
                    leader_epoch=partition.replica.epoch,
                    new_isr_with_epochs=[
                        BrokerState(broker_id=member, broker_epoch=epoch)
                        for member, epoch in proposal.members
                    ],
                    partition_epoch=proposal.partition_epoch,
                )
            )
        return AlterPartitionRequest(
            broker_id=self._broker_id, broker_epoch=self._broker_epoch(), topics=list(topics.values())
        )


def _log_result(partition: Partition, response: IsrResponse) -> None:
    if response.error is ErrorCode.NONE:
        isr = ",".join(map(str, response.isr))
        _log.info("[Partition %s] ISR updated to %s", partition.topic_partition, isr)
    else:
        _log.info(
            "[Partition %s] The controller rejected the proposed ISR: %s",
            partition.topic_partition,
            response.error.name,
        )

"""A client that keeps moving the leaders of busy partitions."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from random import Random
from typing import Final

from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.core.admin.elections import elect_leaders
from ottla.client.core.admin.reassignments import alter_reassignments
from ottla.protocol.election_type import ElectionType
from ottla.protocol.errors import ApiError
from ottla.protocol.ids import TopicPartition
from ottla.sim.cluster.members import Members

_MEAN_PAUSE_S: Final = 1.0
_ELECT_MS: Final = 10_000


class Elector:
    """Shuffles the partitions' replicas and elects the preferred leaders, about once a second."""

    def __init__(self, members: Members, partitions: Sequence[TopicPartition], random: Random) -> None:
        self._members = members
        self._partitions = partitions
        self._random = random
        self.stopping = False

    async def run(self) -> None:
        random = self._random
        cluster = self._members.connect("elector")
        brokers = [broker.config.node_id for broker in self._members.brokers]

        while not self.stopping:
            await asyncio.sleep(random.uniform(0, 2 * _MEAN_PAUSE_S))
            orders = {partition: random.sample(brokers, len(brokers)) for partition in self._partitions}
            with suppress(ApiError, CallTimedOut):
                await cluster.call(alter_reassignments(orders))
                await cluster.call(elect_leaders(ElectionType.PREFERRED, list(orders), _ELECT_MS))
        await cluster.close()

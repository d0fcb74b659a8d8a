"""A client that grants and revokes the limited users' permission."""

import asyncio
from contextlib import suppress
from random import Random
from typing import Any, Final

from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.acls import create_acls, delete_acls
from ottla.client.core.call import Call
from ottla.protocol.acls import ALL_OPERATIONS, Acl, AclFilter, PatternType, PermissionType
from ottla.protocol.authorization import ResourceType
from ottla.protocol.errors import ApiError

_MEAN_PAUSE_S: Final = 1.5


class PermissionChurn:
    """Alternately creates and deletes one ACL."""

    def __init__(self, cluster: Cluster, topic: str, random: Random) -> None:
        self._cluster = cluster
        self._random = random
        self._acl = Acl(
            ResourceType.TOPIC,
            topic,
            PatternType.LITERAL,
            "User:*",
            "*",
            ALL_OPERATIONS,
            PermissionType.ALLOW,
        )
        self.stopping = False

    async def run(self) -> None:
        changes: list[Call[Any]] = [create_acls([self._acl]), delete_acls([AclFilter(*self._acl)])]
        while not self.stopping:
            for change in changes:
                with suppress(ApiError, CallTimedOut):  # the metadata of the brokers show the result
                    await self._cluster.call(change)
                await asyncio.sleep(self._random.expovariate(1 / _MEAN_PAUSE_S))
        await self._cluster.close()

"""Lets a containerized service wait for its cluster, because containers can start in any order."""

import asyncio
import logging
from collections.abc import Awaitable, Callable
from typing import Final, TypeVar

from ottla.host.health_socket import is_in_container
from ottla.protocol.errors import KafkaError

_RETRY_S: Final = 3
Result = TypeVar("Result")
_log = logging.getLogger("ottla.web")


async def serve_when_cluster_is_ready(serve: Callable[[], Awaitable[Result]]) -> Result:
    """Run a service. In a container, restart it whenever it fails because of the cluster.

    A new cluster may not yet have enough brokers for the service's topics. The service's user and its
    permissions may not exist yet either.
    """
    while True:
        try:
            return await serve()
        except Exception as error:
            is_from_cluster = isinstance(error, KafkaError) or isinstance(error.__cause__, KafkaError)
            if not (is_from_cluster and is_in_container()):
                raise
            _log.warning("Waiting for the cluster: %s", error)
        await asyncio.sleep(_RETRY_S)

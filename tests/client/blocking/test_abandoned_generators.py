"""Tests for generators whose `with` block the garbage collector exits on the clients' background thread."""

from collections.abc import Callable, Generator
from functools import partial
from typing import Any

import pytest

from ottla.client.blocking import Admin, Consumer, Producer
from ottla.client.blocking.loop_bridge import background_loop
from ottla.client.connecting.cluster import cluster_of
from tests.support.waiting import wait_until


@pytest.mark.parametrize("create", [Admin, Producer, partial(Consumer, ())])
def test_a_client_closes_if_its_with_block_exits_on_the_background_thread(
    ottla_servers: str, create: Callable[..., Any]
) -> None:
    def using() -> Generator[Any, None, None]:
        with create(bootstrap_servers=ottla_servers) as client:
            yield client

    generator = using()
    cluster = cluster_of(next(generator)._client)
    background_loop().call_soon_threadsafe(generator.close)
    wait_until(lambda: cluster.is_closed)

"""Helpers that put each async and blocking client into each of its states."""

import asyncio
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from typing import Any
from uuid import uuid4

import pytest

from ottla.client import ApiError, ConsumerRecord, KafkaError, TopicPartition, TransactionState, blocking
from ottla.client.admin import ConfigResource, ConfigResourceType
from ottla.client.blocking.loop_bridge import Caller
from tests.client.api.every_call import Api, Arguments, arguments_for

_READING = ("__aiter__", "__iter__", "poll", "process", "process_in_transactions")
IMPATIENT_MS = 50
"""The timeout of clients whose calls name nodes or partitions that do not exist."""
_ANY = ("new", "open", "closed", "closed before start")
STATES = {
    "Producer": (*_ANY, *(f"transaction {each.name}" for each in TransactionState)),
    "Consumer": (*_ANY, "member", "failed"),
    "ShareConsumer": (*_ANY, "failed"),
    "Admin": _ANY,
}


class Clients:
    """Creates clients for one topic, and writes the records that they read."""

    def __init__(self, api: Api, bootstrap: str, topic: str, writer: blocking.Producer) -> None:
        self._api, self._bootstrap, self._topic, self._writer = api, bootstrap, topic, writer
        self.prepare_call("poll")

    def prepare_call(self, name: str) -> None:
        """Write records if the method `name` would otherwise wait for them."""
        if name in _READING:
            self._writer.enqueue(self._topic, b"", partition=0)
            self._writer.send(self._topic, b"", partition=0)

    @contextmanager
    def in_state(self, kind: str, state: str, **settings: Any) -> Iterator[Any]:
        """Yield a client, and close it afterwards."""
        client = self._create(kind, state, settings)
        try:
            self._prepare(client, kind, state)
            yield client
        finally:
            with suppress(KafkaError):
                self._api.call(client, "close")

    def arguments(self, client: Any, name: str, producer: Any) -> Arguments:
        """Return arguments with which a method can succeed. A handler stops its consumer."""
        topic, is_admin = self._topic, type(client).__name__ == "Admin"

        async def stop(record: object) -> None:
            client.stop()

        given: Arguments = {"timeout_ms": 50, "iterations": 4096, "timestamp_ms": 5, "max_records": 2}
        if name == "create_topic":
            given |= {"partitions": 1, "replication_factor": 1, "assignment": None}
        if name in ("send", "enqueue"):
            given |= {"partition": 0, "on_delivery": lambda result: None}
        if not is_admin:
            given |= {
                "handler": stop if asyncio.iscoroutinefunction(client.close) else lambda _: client.stop(),
                "producer": producer,
                "record": ConsumerRecord._make([topic, 0, 0, *[None] * (len(ConsumerRecord._fields) - 3)]),
                "records": [(topic, 0, b"key", b"value", 5, [("name", b"value")])],
                "concurrency": 2,
                "max_wait_ms": 1,
                "wait": True,
                "leave": True,
            }
        return arguments_for(type(client), name, given, topic)

    def _create(self, kind: str, state: str, settings: dict[str, Any]) -> Any:
        create, name = getattr(self._api.module, kind), uuid4().hex
        create = partial(create, bootstrap_servers=self._bootstrap, retry_backoff_ms=5, **settings)
        if kind == "Admin":
            # A request that the node still holds would delay later ones on its connection.
            return create(default_api_timeout_ms=IMPATIENT_MS, request_timeout_ms=1_000)
        if kind == "Producer":
            return create(transactional_id=name if state.startswith("transaction") else None)
        create = partial(create, fetch_max_wait_ms=20)
        if kind == "ShareConsumer":
            with blocking.Admin(bootstrap_servers=self._bootstrap) as admin:
                group = ConfigResource(ConfigResourceType.GROUP, name)
                admin.alter_configs(group, {"share.auto.offset.reset": "earliest"})
                if state == "failed":  # the group exists, with another type
                    admin.alter_group_offsets(name, {TopicPartition(self._topic, 0): 0})
            return create(self._topic, group_id=name)
        return create(
            self._topic,
            group_id=None if state == "open" else name,
            group_protocol="consumer",
            auto_offset_reset="none" if state == "failed" else "earliest",
        )

    def _prepare(self, client: Any, kind: str, state: str) -> None:
        call = partial(self._api.call, client)
        if state not in ("new", "closed before start", "transaction UNINITIALIZED"):
            call("start")
        if state == "failed":
            with pytest.raises(KafkaError):
                call("poll")
        elif kind.endswith("Consumer") and state in ("open", "member", "closed"):
            call("poll", max_records=1)
        if state.startswith("closed"):
            call("close")
        if state.startswith("transaction"):
            wanted = TransactionState[state.split()[1]]
            self._prepare_transaction(call, getattr(client, "client", client), wanted)
            assert call("transaction_state") is wanted

    def _prepare_transaction(self, call: Callable[..., Any], inner: Any, wanted: TransactionState) -> None:
        """`inner` is the client for asyncio, whose calls can be interrupted."""
        if wanted in (TransactionState.UNINITIALIZED, TransactionState.READY):
            return
        call("begin_transaction")
        call("enqueue" if wanted is TransactionState.FLUSHING else "send", self._topic, b"")
        if wanted is TransactionState.ABORTABLE:
            with pytest.raises(ApiError):
                call("send", self._topic, bytes(2_000_000))
        if wanted is TransactionState.FAILED:
            with blocking.Admin(bootstrap_servers=self._bootstrap) as admin:
                admin.fence_producer(inner._transactions.transactional_id)
        if wanted is TransactionState.OPEN:
            return
        aborts = wanted in (TransactionState.ABORTING, TransactionState.ABORTED, TransactionState.FAILED)

        async def end() -> None:
            if wanted is TransactionState.FLUSHING:
                await inner.enqueue(self._topic, b"")
            with suppress(ApiError, TimeoutError):
                async with asyncio.timeout(0 if wanted.name.endswith("ING") else None):
                    await (inner.abort_transaction() if aborts else inner.commit_transaction())

        Caller().run(end)

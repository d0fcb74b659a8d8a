"""Sends a producer's batches from a background task."""

import asyncio
import logging
from contextlib import suppress
from functools import partial

from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.call import ANYONE, Call, Node, RetriableError, raise_error
from ottla.client.core.cluster_view import metadata_request
from ottla.client.core.producer.producer import ProducerCore, Send
from ottla.client.core.producer.settings import ProducerSettings
from ottla.client.producing.deliveries import Deliveries
from ottla.client.producing.partitioners import Partitioners
from ottla.client.producing.transactions import TransactionCalls
from ottla.net.channel import Channel, Disconnected
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.records.compression import Codec
from ottla.protocol.wire.messages.init_producer_id_request import InitProducerIdRequest
from ottla.protocol.wire.messages.init_producer_id_response import InitProducerIdResponse
from ottla.protocol.wire.messages.produce_response import ProduceResponse

_COMPRESSED_INLINE_BYTES_MAX = 4096
"""Handing a smaller batch to a thread would take longer than compressing it."""
_TRANSACTION_TIMEOUT_NONE = 2_147_483_647
_ALIVE_MS = 3_000
_log = logging.getLogger("ottla.client")


class Sender:
    """Sends a `ProducerCore`'s requests, and passes the results to `Deliveries`."""

    def __init__(
        self,
        settings: ProducerSettings,
        cluster: Cluster,
        core: ProducerCore,
        partitioners: Partitioners,
        deliveries: Deliveries,
        transactions: TransactionCalls | None,
    ) -> None:
        self._settings = settings
        self._cluster = cluster
        self._core = core
        self._partitioners = partitioners
        self._deliveries = deliveries
        self._transactions = transactions

        self._refresh_all_ms = 0
        """The time at which the next metadata refresh for all topics is due."""
        self._alive_until_ms: dict[int, int] = {}
        """For each node, the time until which acks=0 records can be sent without checking that the node is
        alive."""
        self._changed = asyncio.Event()
        self._flushes = 0
        """The number of `flush` calls in progress."""
        self._is_closing = False

        self._expiry: asyncio.TimerHandle | None = None
        """The timer that expires batches, even while the sending tasks are blocked.

        It is set for as long as there are any batches.
        """
        self._runner: asyncio.Task[None] | None = None
        self._watchers: list[asyncio.Task[None]] = []
        self._sends: dict[asyncio.Task[None], None] = {}

    @property
    def is_started(self) -> bool:
        return self._runner is not None

    def check_open(self) -> None:
        """Raise RuntimeError unless the producer is started, still open, and on this event loop."""
        if self._runner is None:
            raise RuntimeError("The producer is not started. Use `async with Producer(...) as producer:`")
        if self._runner.get_loop() is not asyncio.get_running_loop():
            raise RuntimeError(
                "The producer was started in another event loop. Create one producer per loop."
            )
        if self._runner.done():
            raise RuntimeError("The producer is closed. Create another one.")

    def start(self) -> None:
        self._refresh_all_ms = self._time_ms() + self._settings.metadata_max_age_ms
        self._runner = asyncio.create_task(self._run())
        self._runner.add_done_callback(self._on_runner_end)
        if self._transactions is not None:
            self._watchers.append(asyncio.create_task(self._transactions.watch_for_fencing()))

    def wake(self) -> None:
        """Called when there may be something to send."""
        self._changed.set()
        if self._expiry is None:
            self._schedule_expiry(self._settings.delivery_timeout_ms)

    async def flush(self) -> None:
        """Send all current batches, and wait for them to complete."""
        last = self._core.last_batch_number
        self._flushes += 1
        self._changed.set()
        try:
            while not self._core.is_complete_up_to(last):
                await self._deliveries.wait_for_next()
        finally:
            self._flushes -= 1

    async def close(self) -> None:
        """Stop immediately, failing any unsent records."""
        self._is_closing = True
        if self._runner is not None:
            tasks = (self._runner, *self._watchers, *self._sends)
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)

    def _on_runner_end(self, runner: "asyncio.Task[None]") -> None:
        if self._expiry is not None:
            self._expiry.cancel()
        self._deliveries.complete(self._core.fail_all(_as_api_error(asyncio.CancelledError())))
        if not self._is_closing and self._deliveries.has_failure:
            _log.warning("A producer was not closed, and records were lost. Use `async with Producer(...)`.")

    def _schedule_expiry(self, delay_ms: int) -> None:
        self._expiry = asyncio.get_running_loop().call_later(max(delay_ms, 1) / 1000, self._expire)

    def _expire(self) -> None:
        now_ms = self._time_ms()
        self._expiry = None
        expired = self._core.expire(now_ms)
        if (next_ms := self._core.next_expiry()) is not None:
            self._schedule_expiry(next_ms - now_ms)
        if expired:
            self._deliveries.complete(expired)
            self._changed.set()

    async def _run(self) -> None:
        while True:
            self._changed.clear()
            try:
                await self._prepare_requests()
            except Exception as error:  # noqa: BLE001  # passed on to whoever is waiting for the records
                self._deliveries.complete(self._core.fail_waiting(_as_api_error(error)))

            now_ms = self._time_ms()
            self._deliveries.complete(self._core.expire(now_ms))
            if halted := self._core.fail_halted():
                self._deliveries.complete(halted)

            for send in self._core.ready(now_ms, flush=self._flushes > 0):
                task = asyncio.create_task(self._send(send))
                self._sends[task] = None
                task.add_done_callback(self._sends.pop)
            await self._until_due(now_ms)

    async def _prepare_requests(self) -> None:
        """Obtain the producer id, metadata and transaction partitions that the next requests need.

        If this raises, all unsent records fail.
        """
        if self._core.needs_identity:
            await self._get_producer_id()

        if self._time_ms() >= self._refresh_all_ms:  # topics may have gained partitions
            self._refresh_all_ms = self._time_ms() + self._settings.metadata_max_age_ms
            with suppress(CallTimedOut):  # the known partitions still work
                await self._partitioners.refresh_existing()

        if self._core.topics_to_refresh:
            await self._refresh()

        while self._transactions is not None and not self._core.is_idle:
            with suppress(CallTimedOut):  # during an outage, records wait until their delivery timeout
                await self._transactions.renew_expired_id()
                break
        if self._transactions is not None and (partitions := self._core.partitions_to_add()):
            await self._transactions.add_partitions(partitions)

    async def _get_producer_id(self) -> None:
        request = InitProducerIdRequest(
            transactional_id=None, transaction_timeout_ms=_TRANSACTION_TIMEOUT_NONE
        )
        call = Call("initProducerId", ANYONE, request, _read_producer_id)
        try:
            self._core.set_producer_id(*await self._cluster.call(call))
        except CallTimedOut:
            self._deliveries.complete(self._core.expire(self._time_ms()))

    async def _refresh(self) -> None:
        topics = self._core.topics_to_refresh
        self._core.topics_to_refresh = set()
        try:
            await self._partitioners.refresh(topics)
        except CallTimedOut:
            self._core.topics_to_refresh |= topics

    async def _until_due(self, now_ms: int) -> None:
        timer = None
        if (deadline := self._core.next_deadline(now_ms)) is not None:
            timer = asyncio.get_running_loop().call_later(max(deadline - now_ms, 1) / 1000, self._changed.set)
        try:
            await self._changed.wait()
        finally:
            if timer is not None:
                timer.cancel()

    async def _send(self, send: Send) -> None:
        core = self._core
        try:
            response = await self._exchange(send)
            outcomes = core.handle_response(core.without_expired(send), response, self._time_ms())
        except Disconnected:
            outcomes = core.handle_disconnect(core.without_expired(send), self._time_ms())
        except (Exception, asyncio.CancelledError) as error:  # noqa: BLE001  # e.g. a rejected password
            outcomes = core.handle_error(core.without_expired(send), _as_api_error(error), self._time_ms())
        self._deliveries.complete(outcomes)
        self._changed.set()

    async def _exchange(self, send: Send) -> ProduceResponse | None:
        """Send the request and return its response, or None if acks=0."""
        settings = self._settings
        metrics = self._cluster.metrics
        for batch in send.batches:
            metrics.measure("record.queue.time", self._time_ms() - batch.created_ms)
            if settings.codec is Codec.NONE or batch.size <= _COMPRESSED_INLINE_BYTES_MAX:
                batch.compress(settings.codec, settings.compression_level)
            else:
                compress = partial(batch.compress, settings.codec, settings.compression_level)
                await asyncio.get_running_loop().run_in_executor(None, compress)

        request = self._core.request(send)
        channel = await self._cluster.channel(Node(send.node))
        version = channel.connection.version_of(request)
        if send.version_max is not None:
            version = min(version, send.version_max)

        if settings.acks == 0:
            await self._check_alive(send.node, channel)
            channel.send_oneway(request, version=version)
            return None

        timeout_s = settings.request_timeout_ms / 1000
        response: ProduceResponse = await channel.request(request, version=version, timeout_s=timeout_s)
        metrics.measure("produce.throttle.time", response.throttle_time_ms)
        return response

    async def _check_alive(self, node: int, channel: Channel) -> None:
        """Periodically wait for a response, so that acks=0 records don't go to a dead host for minutes.

        The response queues behind all earlier records, which a quota can delay beyond `request_timeout_ms`.
        Closing the connection at that point would lose those records, so we keep waiting. If the broker
        really is dead, `FailureDetector` ends the wait.
        """
        if self._time_ms() >= self._alive_until_ms.setdefault(node, self._time_ms() + _ALIVE_MS):
            await channel.request(metadata_request([]), timeout_s=self._settings.delivery_timeout_ms / 1000)
            self._alive_until_ms[node] = self._time_ms() + _ALIVE_MS

    def _time_ms(self) -> int:
        return int(asyncio.get_running_loop().time() * 1000)


def _read_producer_id(response: InitProducerIdResponse) -> tuple[int, int]:
    temporary = (ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, ErrorCode.COORDINATOR_NOT_AVAILABLE)
    raise_error(response.error_code, retriable=temporary)
    return response.producer_id, response.producer_epoch


def _as_api_error(error: BaseException) -> ApiError:
    if isinstance(error, ApiError):
        return error
    if isinstance(error, RetriableError):
        return ApiError(error.code, error.message)
    if isinstance(error, asyncio.CancelledError):
        text = "The producer was closed before the record was written."
        return ApiError(ErrorCode.UNKNOWN_SERVER_ERROR, text)
    code = ErrorCode.REQUEST_TIMED_OUT if isinstance(error, CallTimedOut) else ErrorCode.UNKNOWN_SERVER_ERROR
    return ApiError(code, str(error) or repr(error))

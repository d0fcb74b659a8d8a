"""Splits a call for many partitions into one request per partition leader."""

import asyncio
from collections.abc import Callable, Mapping
from typing import Final, Generic, NamedTuple, Protocol, TypeVar

from ottla.client.connecting.attempt import Attempt
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.call import Call, error_code, raise_error
from ottla.client.core.cluster_view import NO_LEADER, ClusterView
from ottla.net.channel import Disconnected
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition

_FINAL: Final = {
    ErrorCode.INVALID_TOPIC_EXCEPTION: "invalid topic `{}`",
    ErrorCode.TOPIC_AUTHORIZATION_FAILED: "topic authorization failure",
}
"""Non-retriable errors, with the messages that Kafka's admin client uses (`PartitionLeaderStrategy`)."""


class PartitionResponse(Protocol):
    """A leader's response for one partition."""

    @property
    def error(self) -> ErrorCode: ...


Wanted = TypeVar("Wanted")
Found = TypeVar("Found", bound=PartitionResponse)
CallFactory = Callable[[int, Mapping[TopicPartition, Wanted]], Call[dict[TopicPartition, Found]]]
"""Builds the call for a leader, given its node id and the partitions that it leads."""


class PartitionResults(NamedTuple, Generic[Found]):
    """The result for each partition, or its error: ApiError or CallTimedOut."""

    results: dict[TopicPartition, Found]
    errors: dict[TopicPartition, Exception]

    def complete(self) -> dict[TopicPartition, Found]:
        """Return the results for all partitions, provided that none of them failed.

        Otherwise, raise the first error. The error can come from `errors` or from one of the results.
        """
        for reason in self.errors.values():
            raise reason
        for result in self.results.values():
            raise_error(result.error)
        return self.results


async def call_leaders(
    cluster: Cluster,
    wanted: Mapping[TopicPartition, Wanted],
    create_call: "CallFactory[Wanted, Found]",
    name: str,
    within_ms: int,
) -> PartitionResults[Found]:
    """Call all leaders in parallel, with retries. `name` identifies the call in timeout messages."""
    outcome: PartitionResults[Found] = PartitionResults({}, {})
    attempt = Attempt(asyncio.get_running_loop().time() + within_ms / 1000)
    pending = dict(wanted)
    try:
        async with asyncio.timeout(within_ms / 1000):
            await _call_with_retries(cluster, pending, create_call, outcome, attempt)
    except TimeoutError:
        outcome.errors.update(dict.fromkeys(pending, attempt.timeout_error(f"{name}(api=METADATA)")))
    return outcome


async def _call_with_retries(
    cluster: Cluster,
    pending: dict[TopicPartition, Wanted],
    create_call: "CallFactory[Wanted, Found]",
    outcome: PartitionResults[Found],
    attempt: Attempt,
) -> None:
    """Call the leaders until every partition has moved from `pending` to `outcome`."""

    async def call_leader(call: Call[dict[TopicPartition, Found]]) -> None:
        try:
            results = call.read(await cluster.request(call.to, call.request))
        except Disconnected:
            return  # retried after the next metadata request
        for partition, result in results.items():
            if result.error is ErrorCode.NONE or not result.error.retriable:
                outcome.results[partition] = result
                del pending[partition]

    while pending:
        view = await cluster.refresh({partition.topic for partition in pending})
        attempt.tries += 1

        by_leader: dict[int, dict[TopicPartition, Wanted]] = {}
        for partition, asked in list(pending.items()):
            error = _final_error(partition, view)
            if error is not None:
                outcome.errors[partition] = error
                del pending[partition]
            elif view.leader(partition) != NO_LEADER:
                by_leader.setdefault(view.leader(partition), {})[partition] = asked

        await asyncio.gather(*(call_leader(create_call(leader, led)) for leader, led in by_leader.items()))
        if pending:
            await cluster.back_off(attempt.tries)


def _final_error(partition: TopicPartition, view: ClusterView) -> ApiError | None:
    """Return the topic's metadata error, or None if there is no error or it is retriable."""
    topic = view.topics.get(partition.topic)
    if topic is None or not topic.error or (code := error_code(topic.error)).retriable:
        return None
    reason = _FINAL.get(code, "unexpected error for topic `{}`").format(partition.topic)
    return ApiError(code, f"Failed to fetch metadata for partition {partition} due to {reason}")

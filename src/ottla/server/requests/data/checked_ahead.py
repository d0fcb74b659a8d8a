"""Validates all of a produce request's batches before appending any, when validation may be slow."""

from functools import partial

from ottla.protocol.authorization import Operation
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch import BatchHeader
from ottla.protocol.records.work import WithJobs, WorkBudget, run_or_offload
from ottla.protocol.wire.messages.produce_request import PartitionProduceData, ProduceRequest
from ottla.server.core.log.batches.append_refused import AppendRefused
from ottla.server.core.log.batches.incoming import check_batch
from ottla.server.core.log.batches.origin import Origin
from ottla.server.core.log.batches.record_errors import RECORD_ERRORS_MAX
from ottla.server.core.log.config import LogConfig
from ottla.server.requests.context import RequestContext
from ottla.server.requests.data.produced_batch import BatchRefused, extract_single_batch
from ottla.server.requests.permission_log import TRACE


class PrevalidationResults:
    """The validation results for one request's batches."""

    def __init__(self, version: int, now_ms: int) -> None:
        self._version = version
        self._now_ms = now_ms
        self._results: dict[int, BatchHeader | AppendRefused] = {}
        """The results, keyed by the `id()` of each partition's data in the request."""
        self._record_errors_left = RECORD_ERRORS_MAX

    def check(
        self, data: PartitionProduceData, config: LogConfig, partition: TopicPartition, allowance: WorkBudget
    ) -> None:
        """Validate the records in `data`, and replace them with the batch to append."""
        try:
            batch = extract_single_batch(data.records, self._version)
            data.records, self._results[id(data)] = check_batch(
                batch, Origin.CLIENT, config, self._now_ms, partition, allowance
            )
        except BatchRefused as refused:
            self._results[id(data)] = AppendRefused(refused.error, str(refused))
        except AppendRefused as refused:
            # Copy the error, because the original's traceback keeps the decompressed records in memory.
            record_errors = refused.record_errors[: max(self._record_errors_left, 1)]
            self._results[id(data)] = AppendRefused(refused.error, refused.message, record_errors)
            self._record_errors_left -= len(record_errors)

    def header_of(self, data: PartitionProduceData) -> BatchHeader:
        """Return the header of the validated batch in `data`, or raise AppendRefused if it failed."""
        result = self._results.get(id(data))
        if result is None:
            raise AppendRefused(
                ErrorCode.NOT_LEADER_OR_FOLLOWER, "The leader changed while the batch was being validated"
            )
        if isinstance(result, AppendRefused):
            raise AppendRefused(result.error, result.message, result.record_errors)
        return result


def check_ahead(request: ProduceRequest, context: RequestContext) -> WithJobs[PrevalidationResults]:
    """Validate the batches for the partitions that this broker leads and the client may write to."""
    checked = PrevalidationResults(context.version, context.now.wall_ms)
    allowance = WorkBudget()
    for topic in request.topic_data:
        # Check quietly here, because the decision is logged when the batch is appended.
        if context.authorize_topic(
            Operation.WRITE, topic.name, topic.topic_id, if_denied=TRACE, if_allowed=TRACE
        ):
            for data in topic.partition_data:
                partition, _ = context.broker.partitions.find_leader(topic.name, topic.topic_id, data.index)
                if partition is not None:
                    work = partial(checked.check, data, partition.log.config, partition.topic_partition)
                    yield from run_or_offload(allowance, work)
    return checked

"""Logs per-partition errors the way Kafka's admin client does."""

from collections.abc import Mapping

from ottla.cli.clients.log_line import log
from ottla.client.connecting.leaders import PartitionResponse
from ottla.java.hash_order import hash_order, partition_hash
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition


def log_partition_errors(
    api: str, client_id: str, responses: Mapping[TopicPartition, PartitionResponse]
) -> None:
    """Log an error for each partition that failed. `api` is the name of the request."""
    for name in hash_order(responses, partition_hash):
        error = responses[name].error
        if error is not ErrorCode.NONE:
            log(
                "ERROR",
                f"[AdminClient clientId={client_id}] {api} request for topic partition {name} failed due to "
                f"an unexpected error {error.name}",
                f"org.apache.kafka.clients.admin.internals.{api}Handler",
            )

"""`ottla replica-verification`: compare the records of replicas (kafka-replica-verification.sh)."""

import asyncio
import sys
from collections.abc import Mapping
from typing import TYPE_CHECKING

from ottla.cli.java.exceptions import Ended, Failure, print_error
from ottla.cli.java.joptsimple import Options, Usage
from ottla.cli.shared.bootstrap_list import bootstrap_error
from ottla.cli.shared.log_line import local_time, log
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.config.config_exception import ConfigException
from ottla.protocol.errors import ApiError
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.primitives import UnsupportedVersion

if TYPE_CHECKING:
    from ottla.cli.kafka.replica_verification.comparison import Comparison, Fetched

_LOGGER = "org.apache.kafka.tools.ReplicaVerificationTool"
_ABOUT = "Validate that all replicas for a set of topics have the same data."
_DEFAULTS = {"fetch-size": 1_048_576, "max-wait-ms": 1_000, "report-interval-ms": 30_000, "time": -1}


def run(arguments: list[str]) -> int:
    log("WARN", "This tool is deprecated and may be removed in a future major release.", _LOGGER)
    try:
        usage = Usage(__file__)
        options = usage.parse(arguments)
        usage.help_or_version(options, arguments, _ABOUT)
        usage.require(options, "broker-list")
        return _run_action(usage, options)
    except Ended as ended:
        return ended.code
    except (ApiError, CallTimedOut, ConfigException, Failure, UnsupportedVersion) as error:
        print_error(error)
        return 1


def _run_action(usage: Usage, options: Options) -> int:
    from ottla.cli.shared.cluster_connection import with_admin

    brokers = options.text("broker-list") or ""
    fault = bootstrap_error(brokers)
    if fault is not None:
        usage.end(fault)

    async def run_action(cluster: Cluster) -> int:
        await _verify(cluster, options)
        return 0

    return with_admin(brokers, {}, run_action)


async def _verify(cluster: Cluster, options: Options) -> None:
    """Keep comparing replicas until their batches differ."""
    from ottla.cli.kafka.replica_verification.comparison import Comparison
    from ottla.cli.kafka.replica_verification.fetching import ReplicaFetcher
    from ottla.cli.kafka.replica_verification.topics import first_offsets, wanted_topics

    topics = await wanted_topics(cluster, options.text("topics-include") or ".*")
    fetcher = ReplicaFetcher(topics, _number(options, "fetch-size"), _number(options, "max-wait-ms"))
    comparison = Comparison(await first_offsets(cluster, topics, _number(options, "time")))
    clock = asyncio.get_running_loop().time
    interval_s = _number(options, "report-interval-ms") / 1000
    reported = clock()
    _print_with_time("verification process is started")
    while True:
        fetched = await fetcher.fetch(cluster, comparison.offsets)
        for name, replicas in fetched.items():
            _compare(comparison, name, replicas)
        if clock() - reported > interval_s:
            reported = clock()
            lag = comparison.largest_lag(fetched)
            _print_with_time(
                f"max lag is {lag.size} for partition {lag.partition} at offset {lag.offset} "
                f"among {len(fetched)} partitions"
            )


def _compare(comparison: "Comparison", partition: TopicPartition, replicas: "Mapping[int, Fetched]") -> None:
    from ottla.cli.kafka.replica_verification.comparison import OffsetsDiffer

    try:
        for line in comparison.compare(partition, replicas):
            _print_with_time(line)
    except OffsetsDiffer as difference:
        _print_with_time(str(difference))
        raise Ended(1) from None


def _number(options: Options, name: str) -> int:
    given = options.number(name)
    return _DEFAULTS[name] if given is None else given


def _print_with_time(text: str) -> None:
    sys.stdout.write(f"{local_time()}: {text}\n")
    sys.stdout.flush()

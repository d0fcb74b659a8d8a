"""Resets the committed offsets for the application's input topics."""

import sys
from collections.abc import Iterable, Mapping, Sequence

from ottla.cli.group_tools.csv_plan import read_plan
from ottla.cli.java.exceptions import JavaException
from ottla.cli.java.joptsimple import Options
from ottla.cli.java.time import duration_ms, parse_date_time_ms
from ottla.client.administering.offsets import find_offsets
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.committed_offsets import CommittedOffset, commit_offsets, fetch_offsets
from ottla.client.core.admin.offsets import EARLIEST, LATEST
from ottla.java.hash_order import hash_order, partition_hash
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.server.runtime.loop.clock import Clock

Offsets = dict[TopicPartition, int]


def names_in(options: Options, option: str) -> list[str]:
    """Return the names listed in an option whose value is comma-separated."""
    return [name for text in options.texts(option) for name in text.split(",") if name]


def listed(names: Iterable[str]) -> str:
    return f"[{', '.join(names)}]"


async def reset_offsets(cluster: Cluster, options: Options, topics: Sequence[str]) -> bool:
    """Reset the offsets for the input topics, and seek to the end of the intermediate topics.

    Returns whether every topic named on the command line exists. Raises ApiError, CallTimedOut or
    JavaException on failure.
    """
    inputs = names_in(options, "input-topics")
    intermediate = names_in(options, "intermediate-topics")
    if intermediate:
        sys.stdout.write(
            "WARN: `--intermediate-topics` is deprecated and will be removed in a future release\n"
        )
    if not inputs and not intermediate:
        sys.stdout.write("No input or intermediate topics specified. Skipping seek.\n")
        return True

    if inputs:
        sys.stdout.write(f"Reset-offsets for input topics {listed(inputs)}\n")
    if intermediate:
        sys.stdout.write(f"Seek-to-end for intermediate topics {listed(intermediate)}\n")
    missing = _report_missing("input", inputs, topics) + _report_missing("intermediate", intermediate, topics)

    view = await cluster.refresh({*inputs, *intermediate} - {*missing})
    partitions = {
        kind: hash_order(
            [
                TopicPartition(topic, index)
                for topic in names
                if topic not in missing
                for index in view.partitions_of(topic)
            ],
            partition_hash,
        )
        for kind, names in (("input", inputs), ("intermediate", intermediate))
    }
    if not partitions["input"] and not partitions["intermediate"]:
        return not missing

    group = options.text("application-id") or ""
    offsets = Offsets()
    if partitions["input"]:
        sys.stdout.write(f"Following input topics offsets will be reset to (for consumer group {group})\n")
        offsets = await _new_offsets(cluster, options, partitions["input"])
        for topic_partition in partitions["input"]:
            sys.stdout.write(
                f"Topic: {topic_partition.topic} Partition: {topic_partition.partition} "
                f"Offset: {offsets[topic_partition]}\n"
            )
    if partitions["intermediate"]:
        sys.stdout.write(
            f"Following intermediate topics offsets will be reset to end (for consumer group {group})\n"
        )
        sys.stdout.writelines(
            f"Topic: {topic_partition.topic}\n" for topic_partition in partitions["intermediate"]
        )
        offsets |= await _at(cluster, partitions["intermediate"], LATEST)

    if not options.has("dry-run"):
        await _commit(cluster, group, offsets)
    sys.stdout.write("Done.\n")
    return not missing


def _report_missing(kind: str, names: Sequence[str], topics: Sequence[str]) -> list[str]:
    missing = [name for name in names if name not in topics]
    if missing:
        sys.stdout.write(f"Following {kind} topics are not found, skipping them\n")
        sys.stdout.writelines(f"Topic: {name}\n" for name in missing)
    return missing


async def _new_offsets(cluster: Cluster, options: Options, partitions: Sequence[TopicPartition]) -> Offsets:
    """Return the offsets for the chosen reset scenario. Raises JavaException if its argument is invalid."""
    if options.has("to-offset"):
        return await _clamp_to_log(cluster, dict.fromkeys(partitions, options.number("to-offset") or 0))
    if options.has("to-latest"):
        return await _at(cluster, partitions, LATEST)
    if options.has("shift-by"):
        shift = options.number("shift-by") or 0
        committed = await cluster.call(fetch_offsets(options.text("application-id") or "", partitions))
        ends = await _at(cluster, partitions, LATEST)
        current = {name: committed[name].offset if name in committed else ends[name] for name in partitions}
        return await _clamp_to_log(cluster, {name: offset + shift for name, offset in current.items()})
    if options.has("to-datetime"):
        return await _at_time(cluster, partitions, parse_date_time_ms(options.text("to-datetime") or ""))
    if options.has("by-duration"):
        since_ms = Clock().now().wall_ms - duration_ms(options.text("by-duration") or "")
        return await _at_time(cluster, partitions, since_ms)
    if options.has("from-file"):
        return await _clamp_to_log(cluster, _planned(options.text("from-file") or "", partitions))
    return await _at(cluster, partitions, EARLIEST)


def _planned(path: str, partitions: Sequence[TopicPartition]) -> Offsets:
    plan = read_plan(path, "").get("", {})
    missing = [name for name in partitions if name not in plan]
    if missing:
        raise JavaException(
            f"The reset plan {path} has no offset for {missing[0]}. Add a line TOPIC,PARTITION,OFFSET."
        )
    return {name: plan[name] for name in partitions}


async def _at(cluster: Cluster, partitions: Sequence[TopicPartition], timestamp: int) -> Offsets:
    """Return each partition's first offset at or after `timestamp`, or -1 if there isn't one.

    Raises ApiError or CallTimedOut if the lookup fails.
    """
    results = (await find_offsets(cluster, dict.fromkeys(partitions, timestamp))).complete()
    return {name: result.offset for name, result in results.items()}


async def _at_time(cluster: Cluster, partitions: Sequence[TopicPartition], timestamp: int) -> Offsets:
    offsets = await _at(cluster, partitions, timestamp)
    late = [topic_partition for topic_partition in partitions if offsets[topic_partition] < 0]
    for topic_partition in late:
        sys.stdout.write(
            f"Partition {topic_partition.partition} from topic {topic_partition.topic} is empty, "
            f"without a committed record. "
            "Falling back to latest known offset.\n"
        )
    return offsets | await _at(cluster, late, LATEST)


async def _clamp_to_log(cluster: Cluster, wanted: Mapping[TopicPartition, int]) -> Offsets:
    """Clamp each offset to the range between its log's start and end offsets."""
    starts, ends = [await _at(cluster, list(wanted), at) for at in (EARLIEST, LATEST)]

    found = {}
    for name in hash_order(wanted, partition_hash, len(wanted)):
        offset = wanted[name]
        found[name] = min(max(offset, starts[name]), ends[name])
        if offset >= ends[name] or offset <= starts[name]:
            limit = "higher than latest" if offset >= ends[name] else "lower than earliest"
            sys.stdout.write(f"New offset ({offset}) is {limit} offset. Value will be set to {found[name]}\n")
    return found


async def _commit(cluster: Cluster, group: str, offsets: Offsets) -> None:
    committed = {name: CommittedOffset(offset) for name, offset in offsets.items()}
    for code in (await cluster.call(commit_offsets(group, committed))).values():
        if code is not ErrorCode.NONE:
            raise ApiError(code)

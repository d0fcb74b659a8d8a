"""Implements `--execute`, which starts reassignments."""

import sys
from collections.abc import Iterable

from ottla.cli.java.exceptions import JavaException, TerseFailure
from ottla.cli.java.joptsimple import Options
from ottla.cli.kafka.reassign_partitions.current import directories_of, live_brokers, replicas_of
from ottla.cli.kafka.reassign_partitions.directory_moves import move
from ottla.cli.kafka.reassign_partitions.messages import format_errors, listed
from ottla.cli.kafka.reassign_partitions.plan_file import check_executable, format_plan, read_plan
from ottla.cli.kafka.reassign_partitions.throttles import moves, throttle_directory_moves, throttle_moves
from ottla.cli.tool_formats.json_values import COMMAND
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.reassignments import alter_reassignments, list_reassignments
from ottla.java.hash_order import hash_order, integer_hash

_UNLIMITED = -1
_TIMEOUT_MS = 10_000
_BUSY = (
    "Cannot execute because there is an existing partition assignment.  Use --additional to override this "
    "and create a new partition assignment in addition to the existing one. The --additional flag can also "
    "be used to change the throttle by resubmitting the current reassignment."
)


async def execute(cluster: Cluster, options: Options) -> None:
    plan = read_plan(options.text("reassignment-json-file") or "")
    check_executable(plan)
    targets = plan.partitions
    ongoing = await cluster.call(list_reassignments(None))
    if ongoing and not options.has("additional"):
        raise TerseFailure(_BUSY)
    await _check_brokers(cluster, {broker for replicas in targets.values() for broker in replicas})

    current = await replicas_of(cluster, targets)
    sys.stdout.write(
        "Current partition replica assignment\n\n"
        f"{format_plan(current, await directories_of(cluster, current))}\n\n"
        "Save this to use as the --reassignment-json-file option during rollback\n"
    )

    rate = _number(options, "throttle", _UNLIMITED)
    directory_rate = _number(options, "replica-alter-log-dirs-throttle", _UNLIMITED)
    if rate >= 0 or directory_rate >= 0:
        sys.stdout.write(
            "Warning: You must run --verify periodically, until the reassignment completes, to ensure the "
            "throttle is removed.\n"
        )
    if rate >= 0:
        await throttle_moves(cluster, moves(ongoing, targets, current), rate)
    if directory_rate >= 0:
        await throttle_directory_moves(cluster, plan.directories, directory_rate)

    allowed = not options.has("disallow-replication-factor-change")
    results = await cluster.call(alter_reassignments(targets, allow_factor_change=allowed))
    errors = {name: error for name, error in results.items() if error is not None}
    if errors:
        raise TerseFailure(f"Error reassigning partition(s):\n{format_errors(errors)}")
    plural = "" if len(targets) == 1 else "s"
    sys.stdout.write(f"Successfully started partition reassignment{plural} for {listed(targets)}\n")

    if plan.directories:
        await move(cluster, plan.directories, _number(options, "timeout", _TIMEOUT_MS))


async def _check_brokers(cluster: Cluster, wanted: Iterable[int]) -> None:
    living = await live_brokers(cluster)
    unknown = [broker for broker in hash_order(wanted, integer_hash) if broker not in living]
    if unknown:
        raise JavaException(f"Unknown broker id {unknown[0]}", COMMAND)


def _number(options: Options, name: str, default: int) -> int:
    value = options.number(name)
    return default if value is None else value

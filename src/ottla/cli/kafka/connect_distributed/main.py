"""`ottla connect-distributed`: run a Connect worker in distributed mode (connect-distributed.sh)."""

import sys

USAGE = "USAGE: connect-distributed.sh [-daemon] connect-distributed.properties\n"


def run(arguments: list[str]) -> int:
    """Run the worker. Return 0 after a clean shutdown, or 1 if it failed to start."""
    if len(arguments) != 1 or "--help" in arguments:
        sys.stdout.write(USAGE)
        return 1

    from ottla.server.node.system.garbage_collection import freeze_new_objects

    with freeze_new_objects():
        from ottla.cli.connect_worker.process import distributed, run_until_signal

    return run_until_signal(lambda: distributed(arguments[0]))

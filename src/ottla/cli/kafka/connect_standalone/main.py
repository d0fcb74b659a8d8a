"""`ottla connect-standalone`: run one Connect worker with its connectors (connect-standalone.sh)."""

import sys

USAGE = (
    "USAGE: connect-standalone.sh [-daemon] connect-standalone.properties "
    "[connector1.properties connector2.json ...]\n"
)


def run(arguments: list[str]) -> int:
    """Run the worker. Return 0 after a clean shutdown, or 1 if it failed to start."""
    if not arguments or "--help" in arguments:
        sys.stdout.write(USAGE)
        return 1

    from ottla.server.node.system.garbage_collection import freeze_new_objects

    with freeze_new_objects():
        from ottla.cli.connect_worker.process import run_until_signal, standalone

    return run_until_signal(lambda: standalone(arguments[0], arguments[1:]))

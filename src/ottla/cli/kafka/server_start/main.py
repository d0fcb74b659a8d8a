"""`ottla server-start`: run a node with formatted log directories (kafka-server-start.sh)."""

import os
import sys

from ottla.compiled import use_wide_build
from ottla.config.config_exception import ConfigException
from ottla.host.windows import require_unix

USAGE = "USAGE: kafka-server-start.sh [-daemon] server.properties [--override property=value]*\n"


def run(arguments: list[str]) -> int:
    """Run the node. Return 0 after a clean shutdown, or 1 if it failed to start."""
    if not arguments or "--help" in arguments:
        sys.stderr.write(USAGE)
        return 1
    if "--version" in arguments:
        from ottla.cli.kafka.server_start.version import version_line

        sys.stdout.write(f"{version_line()}\n")
        return 0

    require_unix("A node")
    use_wide_build()
    from ottla.server.node.system.garbage_collection import freeze_new_objects

    with freeze_new_objects():
        from ottla.server.node.process import CannotStart

    try:
        _start(arguments[0], _overrides(arguments[1:]))
    except ConfigException as error:
        return _fail(error.sentence)
    except CannotStart as error:
        return _fail(str(error))
    return 0


def _fail(sentence: str) -> int:
    sys.stderr.write(f"Exiting Kafka due to fatal exception: {sentence}\n")
    return 1


def _overrides(words: list[str]) -> list[str]:
    """Return the value of each `--override` option. Raises ConfigException for any other argument."""
    overrides = []
    rest = iter(words)
    for word in rest:
        name, equals, value = word.partition("=")
        if name != "--override":
            problem = "is not an option" if word.startswith("-") else "is an unexpected argument"
            raise ConfigException(f"{name} {problem}. {USAGE.strip()}")
        overrides.append(value if equals else next(rest, ""))
    return overrides


def _start(path: str, overrides: list[str]) -> None:
    from ottla.net.jaas_file import with_jaas_file
    from ottla.server.node.configuration.files import read_properties_file
    from ottla.server.node.configuration.node_config import node_config, with_overrides
    from ottla.server.node.process import run_node
    from ottla.server.node.system.logging import configure_logging

    configure_logging()
    properties = with_jaas_file(read_properties_file(path), os.environ)
    run_node(node_config(with_overrides(properties, overrides)), properties_file=path)

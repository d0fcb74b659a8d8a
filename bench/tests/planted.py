"""Check one budget with a planted regression: `python -m bench.tests.planted NAME`.

This is a program, because only a new process can run all of Ottla interpreted.
"""

import pkgutil
import sys
from typing import Any
from unittest.mock import patch

from tests.support.nodes.ottla_node import OttlaNode

from bench.budgets.__main__ import main
from bench.budgets.counts import read_budgets
from bench.budgets.start import measure_start
from ottla.protocol.uuid import Uuid, is_reserved
from ottla.protocol.wire import messages

_CALLED_ONCE = {
    "produce": "ottla.server.requests.fast.repeated_produce.RepeatedProduce.append",
    "fetch": "ottla.server.requests.context.RequestContext.authorize_topic",
    "offset_commit": "ottla.server.requests.context.RequestContext.authorize_group",
    "process": "ottla.client.serdes.json_serdes.Json.deserialize",
    "process_batches": "ottla.client.serdes.json_serdes.Json.deserialize",
    "streams": "ottla.client.serdes.json_serdes.Json.deserialize",
    "connect_sink": "ottla.connect.tasks.pipeline.Pipeline.decode",
    "connect_source": "ottla.connect.tasks.pipeline.Pipeline.encode",
    "connect_avro": "ottla.client.schemas.avro_plain.PlainAvro.encode",
}
"""By budget: a method that runs once for each request or record."""


def check_with_more_calls(name: str, count: int) -> int:
    original = pkgutil.resolve_name(_CALLED_ONCE[name])

    def wasteful(*arguments: Any, **keywords: Any) -> Any:
        for _ in range(count - 1):  # this wrapper is a call too
            is_reserved(Uuid(bytes(16)))
        return original(*arguments, **keywords)

    with patch(_CALLED_ONCE[name], wasteful):
        return main([name])


def check_with_more_modules(count: int) -> int:
    modules = {module.name for module in pkgutil.iter_modules(messages.__path__, f"{messages.__name__}.")}
    unneeded = sorted(modules.difference(measure_start().modules))
    return check_start_after(f"import {', '.join(unneeded[:count])}")


def check_start_after(statement: str) -> int:
    """Check a node that runs `statement` before it starts."""
    original = OttlaNode.command
    program = f"{statement}; import runpy; runpy.run_module('ottla', run_name='__main__')"

    def command(node: OttlaNode) -> list[str]:
        python, _flag, _module, *arguments = original(node)
        return [python, "-c", program, *arguments]

    with patch.object(OttlaNode, "command", command):
        return main(["start"])


def check(name: str) -> int:
    """Plant 30 MB, or a tenth of a count. Returns the exit code of `make budgets`."""
    if name == "memory":
        return check_start_after("ballast = b'x' * 30_000_000")
    tenth = round(read_budgets()[name] / 10)
    return check_with_more_modules(tenth) if name == "start" else check_with_more_calls(name, tenth)


if __name__ == "__main__":
    sys.exit(check(sys.argv[1]))

"""`ottla server-stop`: stop nodes on this machine (kafka-server-stop.sh)."""

import os
import re
import signal
import subprocess
import sys
from typing import NamedTuple

from ottla.config.config_exception import ConfigException
from ottla.ottla_command import with_runnable_commands
from ottla.server.node.configuration.files import read_properties_file

HELP = """\
Stop the nodes on this machine: all of them, or only those that an option selects.

usage: ottla server-stop [OPTIONS]

  --node-id=ID           the node with this node.id
  --process-role=ROLE    the nodes whose process.roles are these
"""
_NODE = re.compile(
    r"-m ottla (?:server-)?start(?: (?P<arguments>.*))?$|/ottla (?:server-)?start(?: (?P<others>.*))?$"
)
_OVERRIDE = re.compile(r"--override[ =][^ ]*")


class RunningNode(NamedTuple):
    """A running node's process id and command-line arguments."""

    pid: int
    arguments: str


def run(arguments: list[str]) -> int:
    """Signal the selected nodes to stop, and return the exit code.

    The code is 1 if no running node is found, or if selecting nodes fails because none of their properties
    files can be read. Otherwise it is 0, even if no node matches the selection.
    """
    if "--help" in arguments or "-h" in arguments:
        sys.stdout.write(with_runnable_commands(HELP))
        return 0

    node_id = _option(arguments, "--node-id")
    role = _option(arguments, "--process-role")
    if node_id and role:
        sys.stdout.write(
            "When both node-id and process-role are provided, the value for node-id will take precedence\n"
        )

    try:
        nodes = running_nodes(_processes())
    except FileNotFoundError:
        sys.stderr.write(
            "Can't find the running nodes because the ps command is missing. Install the procps package.\n"
        )
        return 1
    if not nodes:
        sys.stdout.write("No kafka server to stop\n")
        return 1

    chosen = nodes
    if node_id or role:
        readable = [(node, properties) for node in nodes if (properties := properties_of(node)) is not None]
        chosen = [node for node, properties in readable if _is_selected(properties, node_id, role)]
        if not readable:
            sys.stdout.write(
                "Can not find the configuration file in the current directory. Please make sure the kafka "
                "stop process and the start process are called in the same directory.\n"
            )
            return 1
        if not chosen:
            setting = f"node.id={node_id}" if node_id else f"process.roles={role}"
            sys.stderr.write(f"Warning: nothing was stopped, because no running node's file has {setting}.\n")

    for node in chosen:
        os.kill(node.pid, getattr(signal, f"SIG{os.environ.get('SIGNAL', 'TERM').removeprefix('SIG')}"))
    return 0


def running_nodes(processes: str) -> list[RunningNode]:
    """Find the nodes in `ps` output, where each line holds a process id and a command."""
    nodes = []
    for line in processes.splitlines():
        pid, _, command = line.strip().partition(" ")
        match = _NODE.search(command)
        if match is not None and pid.isdecimal():
            nodes.append(RunningNode(int(pid), match["arguments"] or match["others"] or ""))
    return nodes


def properties_of(node: RunningNode) -> dict[str, str] | None:
    """Read a node's properties file, or return None if it can't be read."""
    for word in _OVERRIDE.sub("", node.arguments).split():
        if not word.startswith("-"):
            try:
                return read_properties_file(word)
            except ConfigException:
                continue
    return None


def _is_selected(properties: dict[str, str], node_id: str | None, role: str | None) -> bool:
    return properties.get("node.id") == node_id if node_id else properties.get("process.roles") == role


def _option(arguments: list[str], name: str) -> str | None:
    return next((word.partition("=")[2] for word in arguments if word.startswith(f"{name}=")), None)


def _processes() -> str:
    command = ["ps", "-A", "-ww", "-o", "pid=", "-o", "args="]
    return subprocess.run(command, capture_output=True, text=True, check=False).stdout

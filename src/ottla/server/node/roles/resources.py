"""The resources that a node shares with its roles: platform, config, timers, tasks and connections."""

from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass
from typing import NamedTuple

from ottla.host.ports import Disk, Entropy, ObjectStore
from ottla.net.dialer import Dialer
from ottla.server.config.broker_configs import BrokerConfigs
from ottla.server.core.log.step_sizes import DEFAULT_STEP_SIZES, StepSizes
from ottla.server.network.acceptor import Acceptor
from ottla.server.network.listener import Listener
from ottla.server.node.configuration.node_config import NodeConfig
from ottla.server.requests.api import Api
from ottla.server.requests.context import Services
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.deadlines import Deadlines
from ottla.server.runtime.loop.tasks import Tasks

OpenListener = Callable[[], Awaitable[None]]
"""Opens the port of a prepared listener. Raises PortTaken."""
PrepareListener = Callable[[Listener, Mapping[int, Api], Services], Awaitable[OpenListener]]
"""Loads the keys and certificates for a listener that will serve these APIs. Raises ConfigException."""


@dataclass(slots=True)
class Platform:
    """The machine that a node runs on, which is either real or simulated."""

    disk: Disk
    entropy: Entropy
    clock: Clock
    halt: Callable[[str], None]
    """Called when the node cannot continue. Must terminate the node immediately."""
    sockets_max: int = 2**31 - 1
    """How many connections the node can accept while keeping enough descriptors for its files."""
    object_store: ObjectStore | None = None
    """If set, overrides the object store that is configured for tiered storage."""
    step_sizes: StepSizes = DEFAULT_STEP_SIZES


class Resources(NamedTuple):
    """The resources that a node's roles share. They are created first, and never refer to a role."""

    config: NodeConfig
    platform: Platform
    configs: BrokerConfigs
    """The current settings, including dynamic changes."""
    deadlines: Deadlines
    tasks: Tasks
    dialer: Dialer
    acceptor: Acceptor

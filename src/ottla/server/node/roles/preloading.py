"""Preloads the modules that a node in a cluster would otherwise import on first use.

A late import fails if the node has run out of file descriptors, or if an upgrade has replaced its files. A
leader that can no longer change its ISR, or a voter that can't vote, would then block other nodes. A
single node can't block anyone, so it skips preloading and starts faster.
"""

import logging
import pkgutil
from collections.abc import Collection
from contextlib import suppress
from importlib import import_module

import ottla.server.requests.apis
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.node.configuration.node_config import NodeConfig
from ottla.server.node.system.garbage_collection import freeze_new_objects
from ottla.server.requests.api import served_apis

_log = logging.getLogger("kafka.server.KafkaServer")
_NODE_MODULES = (
    "concurrent.futures.thread",
    "encodings.idna",
    "encodings.unicode_escape",
    "encodings.utf_16_be",
    "encodings.utf_16_le",
    "ipaddress",
    "ottla.java.double",
    "ottla.net.sasl_handshake",
    "ottla.net.tls.distinguished_name",
    "ottla.protocol",
    "ottla.server.config",
    "ottla.server.core.controller",
    "ottla.server.core.metadata",
    "ottla.server.core.raft",
    "ottla.server.node.monitoring.readiness",
    "ottla.server.requests.forwarding",
    "ottla.server.runtime.quorum",
)
_BROKER_MODULES = (
    "cramjam",
    "ottla.server.core.groups",
    "ottla.server.core.shares",
    "ottla.server.core.transactions",
    "ottla.server.requests.data",
    "ottla.server.runtime.coordinators",
    "ottla.server.runtime.partitions",
    "ottla.server.runtime.peers",
    "ottla.server.runtime.shares",
    "re2",
    "xxhash",
)


class Preloader:
    """Imports the modules once, as soon as the configuration or metadata reveals another node."""

    def __init__(self, config: NodeConfig) -> None:
        self._config = config
        self._is_due = True

    def before_start(self) -> None:
        """Import the modules if the configuration involves other nodes. Raises ImportError, OSError."""
        config = self._config
        if len(config.roles) == 1 or len(config.voters or config.bootstrap_servers) > 1:
            self._is_due = False
            _import_for(config.roles)

    def use_image(self, image: MetadataImage) -> None:
        """Import the modules if another node has joined. A failure is logged, and isn't fatal."""
        if self._is_due and _has_other_node(image, self._config.node_id):
            self._is_due = False
            try:
                _import_for(self._config.roles)
            except (ImportError, OSError) as error:
                _log.error(
                    "This node can't import the modules needed to run in a cluster. Restart it. %s", error
                )


def _has_other_node(image: MetadataImage, node_id: int) -> bool:
    return any(len(nodes) > int(node_id in nodes) for nodes in (image.brokers.brokers, image.controllers))


def _import_for(roles: Collection[str]) -> None:
    with freeze_new_objects():
        for name in _NODE_MODULES + (_BROKER_MODULES if "broker" in roles else ()):
            _import_with_submodules(name)
        for role in roles:
            for api in served_apis(ottla.server.requests.apis, role).values():
                import_module(api.module)
        with suppress(ImportError):  # without ctypes, fsyncs run in threads instead
            import_module("ottla.host.async_fsync")


def _import_with_submodules(name: str) -> None:
    for submodule in pkgutil.iter_modules(getattr(import_module(name), "__path__", ())):
        _import_with_submodules(f"{name}.{submodule.name}")

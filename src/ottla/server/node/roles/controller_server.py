"""The controller role of a node: creates the controller and opens its listeners."""

from typing import TYPE_CHECKING

import ottla.server.requests.apis
from ottla.server.core.controller.settings import Quorum
from ottla.server.core.metadata.delta import between
from ottla.server.core.metadata.features import SUPPORTED
from ottla.server.core.metadata.image import EMPTY
from ottla.server.core.metadata.record import MetadataRecord
from ottla.server.core.raft.upgrade import upgraded_voters
from ottla.server.node.configuration.rules import NodeConfigRules
from ottla.server.node.configuration.settings import controller_config
from ottla.server.node.roles.quorum_replica import QuorumReplica
from ottla.server.node.roles.resources import PrepareListener, Resources
from ottla.server.node.storage.bootstrap_checkpoint import read_bootstrap
from ottla.server.requests.api import served_apis
from ottla.server.requests.context import Services
from ottla.server.requests.controller import Controller
from ottla.server.runtime.quorum.active_controller import ActiveController

if TYPE_CHECKING:
    from ottla.protocol.wire.messages.controller_registration_request import ControllerRegistrationRequest
    from ottla.server.network.listener import Listener
    from ottla.server.node.configuration.node_config import NodeConfig


class ControllerServer:
    """Opens a node's controller listeners, and registers the controller with the cluster."""

    def __init__(self, resources: Resources, services: Services, replica: QuorumReplica) -> None:
        self._resources = resources
        self._services = services
        self._metadata = replica.metadata

    async def open_listeners(self, prepare: PrepareListener, *, early: bool) -> None:
        """Open either the early listeners, or the listeners that must wait until the ACLs are loaded.

        Early listeners open before the quorum starts, so that peers can connect.
        """
        apis = served_apis(ottla.server.requests.apis, "controller")
        for listener in self._resources.config.listeners:
            if listener.kind == "controller" and self._starts_early(listener) is early:
                if not early:
                    await self._metadata.caught_up.wait()
                open_listener = await prepare(listener, apis, self._services)
                await open_listener()

    def _starts_early(self, listener: "Listener") -> bool:
        values = self._resources.config.values
        key = "early.start.listeners"
        waits = self._services.authorizer is not None and values.is_given(key)
        return not waits or listener.name in values.words(key)

    def announce(self) -> None:
        """Register this controller with the active controller. Call this once the node has started."""
        from ottla.server.runtime.peers.controller_channel import ControllerChannel
        from ottla.server.runtime.peers.controller_registration_manager import ControllerRegistrationManager

        resources = self._resources
        config = self._resources.config
        metadata = self._metadata
        channel = ControllerChannel(
            f"controller-{config.node_id}-registration",
            config.controller_listener_name,
            metadata.leader_address,
            resources.dialer,
            resources.tasks,
            entropy=resources.platform.entropy,
        )

        request = _registration(config, resources.platform.entropy.uuid())
        registration = ControllerRegistrationManager(
            channel, lambda: request, resources.tasks, entropy=resources.platform.entropy
        )
        metadata.subscribe(registration.publish)

        if config.values.flag("ottla.dead.process.detection.enable"):
            self._watch_brokers()

    def _watch_brokers(self) -> None:
        from ottla.server.runtime.quorum.broker_watch import BrokerWatch
        from ottla.server.runtime.quorum.listener_watch import ListenerWatch

        resources = self._resources
        controller = self._services.controller
        metadata = self._metadata
        assert controller is not None, "set when the controller was built"
        node_id = resources.config.node_id

        listeners = ListenerWatch(
            client_id=f"controller-{node_id}-watch",
            dialer=resources.dialer,
            clock=resources.platform.clock,
            entropy=resources.platform.entropy,
            idle_max_ms=resources.config.values.number("connections.max.idle.ms"),
        )

        watch = BrokerWatch(node_id, controller.active_controller, listeners=listeners, tasks=resources.tasks)
        watch.publish(metadata.image, between(EMPTY, metadata.image))
        metadata.subscribe(watch.publish)


def build_controller(resources: Resources, services: Services, replica: QuorumReplica) -> ControllerServer:
    """Build a controller from the node's configuration."""
    config = resources.config
    platform = resources.platform
    raft = replica.driver.core.replica

    def quorum() -> Quorum:
        return Quorum(tuple(raft.voter_set.ids), raft.voters.kraft_version, upgraded_voters(raft) is not None)

    controller = replica.metadata.controller = ActiveController(
        controller_config(
            config.values,
            cluster_id=services.cluster_id,
            rules=NodeConfigRules(config.values),
            quorum=quorum,
        ),
        platform.entropy,
        platform.clock,
        resources.deadlines,
        [
            MetadataRecord(record, 0)
            for record in read_bootstrap(platform.disk, config.metadata_log_dir).records
        ],
    )

    services.controller = Controller(replica.driver, replica.metadata, controller)
    return ControllerServer(resources, services, replica)


def _registration(config: "NodeConfig", incarnation_id: bytes) -> "ControllerRegistrationRequest":
    from ottla.protocol.wire.messages.controller_registration_request import (
        ControllerRegistrationRequest,
        Feature,
        Listener,
    )

    return ControllerRegistrationRequest(
        controller_id=config.node_id,
        incarnation_id=incarnation_id,
        listeners=[
            Listener(
                name=listener.name,
                host=listener.host or "localhost",
                port=listener.port,
                security_protocol=listener.security_protocol,
            )
            for listener in config.advertised
            if listener.kind == "controller"
        ],
        features=[
            Feature(name=name, min_supported_version=low, max_supported_version=high)
            for name, (low, high) in sorted(SUPPORTED.items())
        ],
    )

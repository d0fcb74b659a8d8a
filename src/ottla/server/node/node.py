"""Starts and stops a node's metadata log, controller and broker, in the same order as Kafka."""

import logging
from collections.abc import Mapping
from functools import cached_property, partial
from typing import TYPE_CHECKING

from ottla.net.dialer import Dialer
from ottla.server.config.broker_checks import connections_per_ip, metrics_listener
from ottla.server.config.broker_configs import BrokerConfigs
from ottla.server.config.broker_values import BrokerValues
from ottla.server.config.listeners import inter_broker_listener
from ottla.server.core.metadata.delta import MetadataDelta
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.state_machine.now import Now
from ottla.server.network.acceptor import Acceptor
from ottla.server.network.listener import Listener
from ottla.server.node.configuration.node_config import NodeConfig
from ottla.server.node.configuration.settings import client_quotas, quota_windows
from ottla.server.node.metrics_listener import MetricsListener
from ottla.server.node.roles.broker_assembly import build_broker
from ottla.server.node.roles.broker_server import BrokerServer
from ottla.server.node.roles.controller_server import ControllerServer, build_controller
from ottla.server.node.roles.quorum_replica import QuorumReplica, build_replica
from ottla.server.node.roles.resources import OpenListener, Platform, Resources
from ottla.server.node.security.authorization import build_authorizer
from ottla.server.node.security.peer_security import peer_security
from ottla.server.node.security.server_security import server_security
from ottla.server.node.storage.log_directories import prepare_log_directories
from ottla.server.node.system.host_addresses import HostAddresses
from ottla.server.node.system.ports import bind_failure, check_metrics_port
from ottla.server.requests.api import Api
from ottla.server.requests.context import Services
from ottla.server.requests.fast.gathered_produce import append_gathered
from ottla.server.requests.pipeline import RequestPipeline
from ottla.server.requests.throttler import Throttler
from ottla.server.runtime.loop.deadlines import Deadlines
from ottla.server.runtime.loop.tasks import Tasks
from ottla.server.runtime.publishers.node_configs import update_node_configs
from ottla.server.runtime.response_memory import ResponseMemory

if TYPE_CHECKING:
    from ottla.net.tls.current_context import CurrentContext
    from ottla.server.node.monitoring.endpoint import MetricsEndpoint
    from ottla.server.node.monitoring.readiness import Readiness
    from ottla.server.node.monitoring.scrapes import Scrapes

_log = logging.getLogger("kafka.server.KafkaRaftServer")
_HANDOVER_TIMEOUT_MS = 5_000
"""How long a stopping node waits for another voter to take over as quorum leader."""


class Node:
    """A Kafka node, which acts as a broker, a controller or both."""

    def __init__(self, config: NodeConfig, platform: Platform) -> None:
        self.config = config.with_absolute_paths()
        self.platform = platform
        self.configs = BrokerConfigs(config.values.given)
        self.deadlines = Deadlines(platform.clock)
        self.tasks = Tasks(lambda error: platform.halt(f"{type(error).__name__}: {error}"))
        self.dialer = Dialer(peer_security(config, lambda: self.configs.values, platform.entropy))
        self.replica: QuorumReplica | None = None
        self.controller: ControllerServer | None = None
        self.broker: BrokerServer | None = None
        self.services: Services | None = None
        self.tls_contexts: dict[str, CurrentContext] = {}
        """The TLS context for each encrypted listener, keyed by listener name."""
        self.has_started = self.is_stopping = False
        self._metrics_listener: MetricsListener | None = None

        self.response_memory = ResponseMemory(platform.clock, self.deadlines)
        self.acceptor = Acceptor(
            platform.clock,
            self.deadlines,
            self.tasks,
            quota_windows(config.values),
            response_memory=self.response_memory,
            start_together=partial(append_gathered, platform.clock),
            idle_max_ms=config.values.number("connections.max.idle.ms"),
            frame_bytes_max=config.values.number("socket.request.max.bytes"),
            sockets_max=platform.sockets_max,
            backlog=config.values.number("socket.listen.backlog.size"),
        )

        self._resources = Resources(
            self.config, platform, self.configs, self.deadlines, self.tasks, self.dialer, self.acceptor
        )
        self._hosts_with_quotas = HostAddresses(self.tasks, self.acceptor.rates.set_host_names)
        self._hosts_with_limits = HostAddresses(self.tasks, self.acceptor.limits.set_host_names)
        if sum(listener.kind == "broker" for listener in config.listeners) > 1:
            self.acceptor.inter_broker_listener = inter_broker_listener(config.values, config.protocols)

    def reason_not_ready(self) -> str | None:
        """Return a sentence explaining why the node is not ready, or None if it is ready."""
        metadata = self.replica.metadata if self.has_started and self.replica is not None else None
        is_fenced = self.broker is not None and self.broker.lifecycle.may_be_fenced
        return self._readiness.reason_not_ready(metadata, is_stopping=self.is_stopping, is_fenced=is_fenced)

    @cached_property
    def _readiness(self) -> "Readiness":
        from ottla.server.node.monitoring.readiness import Readiness  # lazy, because tests rarely need it

        return Readiness(self.config.node_id)

    def _new_metrics_endpoint(self, host: str, started: Now) -> "MetricsEndpoint":
        from ottla.server.node.monitoring.endpoint import MetricsEndpoint

        return MetricsEndpoint(host, self.tasks, self.reason_not_ready, partial(self._new_scrapes, started))

    def _new_scrapes(self, started: Now) -> "Scrapes":
        from ottla.server.node.monitoring.scrapes import Scrapes  # health probes don't need this import

        return Scrapes(
            self._resources,
            started,
            tls_contexts=self.tls_contexts,
            replica=lambda: self.replica,
            services=lambda: self.services,
            reason_not_ready=self.reason_not_ready,
        )

    async def start(self) -> None:
        """Start the node. When this returns, the node is ready for clients.

        Raises ConfigException, StorageError, OSError, PortTaken, RegistrationFailed.
        """
        config = self.config
        platform = self.platform

        if (address := metrics_listener(config.values)) is not None:
            new_endpoint = partial(self._new_metrics_endpoint, address.host, platform.clock.now())
            self._metrics_listener = MetricsListener(address, new_endpoint)
            await self._metrics_listener.open()  # first, so that /health succeeds while large logs load
            check_metrics_port(address.port, config.listeners)

        directories = prepare_log_directories(
            platform.disk,
            platform.entropy,
            platform.clock.now().wall_ms,
            config.node_id,
            config.log_dirs,
            config.metadata_log_dir,
        )
        meta = directories.formatted[config.metadata_log_dir]
        assert meta.cluster_id is not None, "checked when the directories were read"

        services = self.services = Services(
            node_id=config.node_id,
            cluster_id=meta.cluster_id,
            clock=platform.clock,
            deadlines=self.deadlines,
            entropy=platform.entropy,
            throttler=Throttler(client_quotas(config.values), platform.clock, self.deadlines),
            tasks=self.tasks,
            response_memory=self.response_memory,
        )
        services.configs = self.configs
        services.configs.follow(self._apply_connection_limits)

        replica = self.replica = build_replica(self._resources, meta)
        replica.metadata.subscribe(self._apply_quotas)
        if "broker" not in config.roles:  # a broker applies config changes in step with its partitions
            replica.metadata.subscribe(
                lambda _, delta: update_node_configs(config.node_id, self.configs, delta)
            )

        if config.values.text("ottla.audit.log.file"):
            from ottla.server.node.security.audit_file import open_audit_log

            services.audit_log = open_audit_log(config.values, platform.clock)
        authorizer = services.authorizer = build_authorizer(config, replica.metadata)

        if "controller" in config.roles:
            self.controller = build_controller(self._resources, services, replica)
            await self.controller.open_listeners(self._prepare_listener, early=True)
        replica.start()
        if self.controller is not None:
            await self.controller.open_listeners(self._prepare_listener, early=False)

        if "broker" in config.roles:
            if authorizer is not None:
                from ottla.server.node.security.lockout import check_broker

                await check_broker(config, replica.metadata, authorizer)
            self.broker = build_broker(self._resources, services, replica.metadata, directories.formatted)
            await self.broker.start(self._prepare_listener)

        if self.controller is not None:
            self.controller.announce()

        replica.driver.log.use_workers()
        self.has_started = True
        _log.info("[KafkaRaftServer nodeId=%d] Kafka Server started", config.node_id)

    async def _prepare_listener(
        self, listener: Listener, apis: Mapping[int, Api], services: Services
    ) -> OpenListener:
        """Load a listener's security settings, and return a function that opens its port.

        Raises ConfigException.
        """
        security = await server_security(listener, self.config, self.configs, services, self.tls_contexts)
        pipeline = RequestPipeline(apis, listener, services, security)

        async def open_listener() -> None:
            try:
                await self.acceptor.listen(listener, pipeline, security.tls)
            except OSError as error:
                raise bind_failure(listener, error) from error

        return open_listener

    def _apply_quotas(self, image: MetadataImage, delta: MetadataDelta) -> None:
        assert self.services is not None, "created before the metadata is read"
        if self.services.throttler.use_image(image):
            # The fast paths do not enforce quotas, so the next requests must take the general path.
            self.acceptor.reset_fast_paths()
            self.acceptor.rates.set_quotas(image.client_quotas)
            self._hosts_with_quotas.follow(self.acceptor.rates.hosts())

    def _apply_connection_limits(self, values: BrokerValues) -> None:
        self.acceptor.rates.max_per_second = values.number("max.connection.creation.rate")
        self.acceptor.limit(
            values.number("max.connections"),
            values.number("max.connections.per.ip"),
            connections_per_ip(values),
        )
        self._hosts_with_limits.follow(self.acceptor.limits.by_address_max)

    async def stop(self) -> None:
        """Shut down gracefully: hand over the partitions, close the logs, then leave the quorum."""
        self.is_stopping = True
        has_quorum = self.broker is None or await self.broker.stop()
        if self.replica is not None:
            await self.replica.stop(_HANDOVER_TIMEOUT_MS if has_quorum else 0)

        await self.acceptor.close()
        if self._metrics_listener is not None:
            await self._metrics_listener.close()

        await self.tasks.cancel()
        await self.dialer.close()
        self.deadlines.close()
        _log.info("[KafkaRaftServer nodeId=%d] shut down completed", self.config.node_id)

    def kill(self) -> None:
        """Stop immediately without cleaning up, like a killed process."""
        self.deadlines.close()
        self.tasks.drop()
        self.acceptor.drop()
        if self._metrics_listener is not None:
            self._metrics_listener.drop()
        if self.replica is not None:
            self.replica.driver.drop()

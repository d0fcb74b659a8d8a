"""The request context, through which handlers reach the session, authorization and node components."""

import logging
from collections.abc import Callable, Mapping
from functools import partial
from typing import TYPE_CHECKING, Final, TypeVar

from ottla.host.ports import Entropy
from ottla.protocol.authorization import Operation, Resource, ResourceType, Session
from ottla.protocol.uuid import ZERO
from ottla.protocol.wire.frame_memory import FrameMemory
from ottla.server.core.security.authorizer import ANY_RESOURCE, StandardAuthorizer
from ottla.server.core.state_machine.now import Now
from ottla.server.requests import permission_log
from ottla.server.requests.permission_log import TRACE
from ottla.server.requests.request_metrics import RequestMetrics
from ottla.server.runtime.limited_log import LimitedLog, shortened
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.deadlines import Deadlines
from ottla.server.runtime.loop.tasks import Tasks
from ottla.server.runtime.response_memory import ResponseMemory

if TYPE_CHECKING:
    from ottla.protocol.wire.headers import RequestHeader
    from ottla.protocol.wire.message import Message
    from ottla.server.config.broker_configs import BrokerConfigs
    from ottla.server.core.controller.audited_command import AuditedCommand
    from ottla.server.core.controller.context import ControllerContext
    from ottla.server.core.metadata.image import MetadataImage
    from ottla.server.core.quotas.quota_manager import ClientQuotas
    from ottla.server.core.state_machine.decision import Command
    from ottla.server.core.state_machine.deferred import Deferred
    from ottla.server.network.connection import Connection
    from ottla.server.network.listener import Listener
    from ottla.server.network.waiting_responses import ResponseFrame
    from ottla.server.requests.api import Api
    from ottla.server.requests.audit_log import AuditLog
    from ottla.server.requests.broker import Broker
    from ottla.server.requests.controller import Controller
    from ottla.server.requests.pipeline import RequestPipeline
    from ottla.server.requests.throttler import Mutations, Throttler

_groups_log = logging.getLogger("org.apache.kafka.coordinator.group.GroupMetadataManager")
Response = TypeVar("Response")
_new: Final = tuple.__new__  # most requests need a `Resource`, and this builds one twice as fast
# Aliases for the hot path, because looking up an enum member costs as much as a function call.
_TOPIC: Final = ResourceType.TOPIC
_GROUP: Final = ResourceType.GROUP


class Services:
    """The node components that request handlers use. A node runs a broker, a controller, or both."""

    def __init__(
        self,
        *,
        node_id: int,
        cluster_id: str,
        clock: Clock,
        deadlines: Deadlines,
        entropy: Entropy,
        throttler: "Throttler",
        tasks: Tasks,
        response_memory: ResponseMemory,
    ) -> None:
        self.node_id = node_id
        self.cluster_id = cluster_id
        self.clock = clock
        self.deadlines = deadlines
        self.entropy = entropy
        self.frame_memory = FrameMemory(at_once=4)
        self.broker: Broker | None = None
        self.controller: Controller | None = None
        self.configs: BrokerConfigs | None = None
        self.authorizer: StandardAuthorizer | None = None
        """The authorizer, or None if all operations are allowed.

        It is set once, before the listeners open.
        """
        self.audit_log: AuditLog | None = None
        self.request_metrics = RequestMetrics(clock)
        self.throttler = throttler
        self.tasks = tasks
        self.response_memory = response_memory
        self.denials = permission_log.create_denial_log()
        self.refused_consumers = LimitedLog(_groups_log, "%s more consumers could not join", period_ms=60_000)

    def image(self) -> "MetadataImage":
        """Return the latest metadata that this node has applied."""
        component = self.broker or self.controller
        assert component is not None, "a node has a broker or a controller"
        return component.image


class RequestContext:
    """Everything that a handler needs besides the request: its header, its session, and the node."""

    __slots__ = (
        "_lost_leaders",
        "_now",
        "_services",
        "connection",
        "has_later_steps",
        "header",
        "is_forwarded",
        "pipeline",
        "session",
        "started_s",
    )

    def __init__(
        self,
        pipeline: "RequestPipeline",
        connection: "Connection",
        header: "RequestHeader",
        session: Session,
        started_s: float,
        *,
        is_forwarded: bool = False,
    ) -> None:
        self.pipeline = pipeline
        self._services = pipeline.services
        self.connection = connection
        self.header = header
        self.session = session
        self.started_s = started_s
        """When the request started, in seconds on the monotonic clock."""
        self.is_forwarded = is_forwarded
        self.has_later_steps = False
        """Whether the handler continues in steps after a deferred result, in which case its response may be
        large."""
        self._now: Now | None = None
        self._lost_leaders: frozenset[int] | None = None

    @property
    def listener(self) -> "Listener":
        return self.pipeline.listener

    @property
    def apis(self) -> "Mapping[int, Api]":
        """The APIs that this listener serves, by API key."""
        return self.pipeline.apis

    def handle_embedded(self, frame: bytes, session: Session) -> "ResponseFrame | Deferred[ResponseFrame]":
        """Handle the request inside an Envelope, using the original client's session."""
        return self.pipeline.handle_embedded(frame, session, self.connection)

    def authorize(
        self,
        operation: Operation,
        resource: Resource,
        *,
        if_denied: int = logging.INFO,
        if_allowed: int = logging.DEBUG,
        references: int = 1,
    ) -> bool:
        """Return whether the client may perform `operation` on `resource`.

        `if_denied` and `if_allowed` are the levels at which the decision is logged. `references` is the
        number of times that the request mentions the resource.
        """
        authorizer = self._services.authorizer
        if authorizer is None:
            return True

        decision = authorizer.decide(self.session, operation, resource)
        level = if_allowed if decision.is_allowed else if_denied
        if permission_log.LOG.isEnabledFor(level) and (
            permission_log.LOG.isEnabledFor(logging.DEBUG)  # the operator has asked for every decision
            or self._services.denials.admits(
                self._services.clock.mono_ms(), self.session.principal.name, shortened(resource.name)
            )
        ):
            permission_log.log_decision(
                level, decision, self.session, operation, resource, self.title, references
            )

        if self._services.audit_log is not None and level > TRACE:
            self._services.audit_log.decision(decision, self.session, operation, resource, self.title)
        return decision.is_allowed

    def authorize_topic(
        self,
        operation: Operation,
        name: str,
        topic_id: bytes = ZERO,
        *,
        if_denied: int = logging.INFO,
        if_allowed: int = logging.DEBUG,
        references: int = 1,
    ) -> bool:
        """Return whether the client may perform `operation` on a topic, identified by name or by id.

        An unknown id is treated as authorized, because the caller goes on to return UNKNOWN_TOPIC_ID.
        """
        if self._services.authorizer is None:
            return True

        topic_name = name if topic_id == ZERO else self.topic_name(topic_id)
        if topic_name is None:
            return True

        topic = _new(Resource, (_TOPIC, topic_name))
        return self.authorize(
            operation, topic, if_denied=if_denied, if_allowed=if_allowed, references=references
        )

    def authorize_group(self, operation: Operation, group_id: str, *, if_denied: int = logging.INFO) -> bool:
        """Return whether the client may perform `operation` on a group."""
        if self._services.authorizer is None:
            return True
        return self.authorize(operation, _new(Resource, (_GROUP, group_id)), if_denied=if_denied)

    def authorize_any(self, operation: Operation, type_: ResourceType) -> bool:
        """Return whether the client may perform `operation` on at least one resource of this type."""
        authorizer = self._services.authorizer
        if authorizer is None or self.authorize(
            operation, Resource(type_, ANY_RESOURCE), if_denied=TRACE, references=0
        ):
            return True
        return authorizer.authorize_any(self.session, operation, type_)

    def submit(self, command: "Command[ControllerContext, Response]") -> "Deferred[Response]":
        """Submit a client's command to the active controller, and record its changes in the audit log."""
        if self._services.audit_log is None:
            return self.controller.submit(command)
        from ottla.server.core.controller.audited_command import AuditedCommand

        audited = AuditedCommand(command)
        return self.controller.submit(audited).then(partial(self._record_changes, audited))

    def _record_changes(self, command: "AuditedCommand[Response]", response: "Response") -> "Response":
        assert self._services.audit_log is not None, "checked when the command was submitted"
        if command.delta is not None:
            self._services.audit_log.changed(command.delta, self.session, self.title)
        return response

    @property
    def throttler(self) -> "Throttler":
        return self._services.throttler

    @property
    def quotas(self) -> "ClientQuotas | None":
        """The client's quotas, or None if it doesn't have any."""
        throttler = self._services.throttler
        return throttler.quotas_of(self.session, self.header.client_id) if throttler.is_used else None

    def mutations(self, *, strict_from: int) -> "Mutations":
        """Return the counter for the controller mutation quota.

        From request version `strict_from` onwards, changes that exceed the quota are rejected instead of just
        throttled.
        """
        is_strict = self.version >= strict_from
        return self.throttler.mutations(self.session, self.client_id, is_strict=is_strict)

    @property
    def title(self) -> str:
        """Kafka's name for the request, such as JoinGroup."""
        return self.apis[self.header.key].title

    @property
    def refused_consumers(self) -> LimitedLog:
        return self._services.refused_consumers

    @property
    def request_metrics(self) -> RequestMetrics:
        return self._services.request_metrics

    @property
    def authorizer(self) -> StandardAuthorizer | None:
        """The authorizer, or None if everything is allowed.

        Callers may cache its decisions until its `version` changes.
        """
        return self._services.authorizer

    @property
    def version(self) -> int:
        return self.header.version

    @property
    def client_id(self) -> str | None:
        return self.header.client_id

    @property
    def client_host(self) -> str:
        return self.session.client_host

    @property
    def now(self) -> Now:
        """When the request started."""
        if self._now is None:
            self._now = self._services.clock.now_at(self.started_s)
        return self._now

    @property
    def lost_leaders(self) -> frozenset[int]:
        """The brokers that this response shouldn't report as leaders. Computed once per request."""
        if self._lost_leaders is None:
            self._lost_leaders = self.broker.lost_leaders()
        return self._lost_leaders

    @property
    def node_id(self) -> int:
        return self._services.node_id

    @property
    def cluster_id(self) -> str:
        return self._services.cluster_id

    @property
    def entropy(self) -> Entropy:
        return self._services.entropy

    @property
    def clock(self) -> Clock:
        return self._services.clock

    @property
    def frame_memory(self) -> FrameMemory:
        """Memory for large responses."""
        return self._services.frame_memory

    @property
    def response_memory(self) -> ResponseMemory:
        return self._services.response_memory

    @property
    def deadlines(self) -> Deadlines:
        return self._services.deadlines

    @property
    def broker(self) -> "Broker":
        assert self._services.broker is not None, "this API is for brokers"
        return self._services.broker

    @property
    def controller(self) -> "Controller":
        assert self._services.controller is not None, "this API is for controllers"
        return self._services.controller

    @property
    def configs(self) -> "BrokerConfigs":
        """This node's configuration, static and dynamic."""
        assert self._services.configs is not None, "every node has a configuration"
        return self._services.configs

    @property
    def image(self) -> "MetadataImage":
        """The latest metadata that this node has applied."""
        return self._services.image()

    @property
    def kraft_version(self) -> int:
        component = self._services.broker or self.controller
        return component.metadata.kraft_version

    def topic_name(self, topic_id: bytes) -> str | None:
        topic = self.image.topics.by_id(topic_id)
        return topic.name if topic is not None else None

    def for_repeat(self, correlation_id: int) -> "RequestContext":
        """Return the context for a repeat of this request."""
        header = self.header._replace(correlation_id=correlation_id)
        started_s = self.clock.mono_s()
        return RequestContext(self.pipeline, self.connection, header, self.session, started_s)

    def encode(self, response: "Message") -> "bytes | bytearray":
        """Encode a response as a frame, and count its errors in the metrics."""
        counts = self.request_metrics[self.title, self.version]
        frame = self.pipeline.encode(self.apis[self.header.key], self.header, response, counts)
        assert isinstance(frame, bytes | bytearray), "only produce requests have no response"
        return frame

    def on_close(self, action: Callable[[], None]) -> None:
        """Run `action` if the connection closes before this request has been answered."""
        self.connection.on_abandon(action)

"""The controller components that request handlers use."""

from dataclasses import dataclass
from typing import Any, TypeVar

from ottla.protocol.wire.message import Message
from ottla.server.core.controller.context import ControllerContext
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.state_machine.decision import Command
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.runtime.quorum.active_controller import ActiveController
from ottla.server.runtime.quorum.driver import QuorumDriver
from ottla.server.runtime.quorum.node_metadata import NodeMetadata

Response = TypeVar("Response")


@dataclass(slots=True)
class Controller:
    """A controller's components."""

    driver: QuorumDriver
    metadata: NodeMetadata
    active_controller: ActiveController

    @property
    def image(self) -> MetadataImage:
        return self.metadata.image

    def submit(self, command: Command[ControllerContext, Response]) -> Deferred[Response]:
        """Return the response to `command`, or NOT_CONTROLLER if this node is not the active controller."""
        return self.active_controller.submit(command)

    def handle_request(self, request: Message, version: int, listener: str) -> Deferred[Any]:
        """Pass a request to the Raft core, and return its response."""
        return self.driver.handle_request(request, version, listener)

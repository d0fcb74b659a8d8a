"""A command wrapper that captures metadata changes for the audit log."""

from typing import Generic, TypeVar

from ottla.protocol.errors import ApiError
from ottla.server.core.controller.context import ControllerContext
from ottla.server.core.metadata.delta import MetadataDelta
from ottla.server.core.metadata.loader import MetadataLoader
from ottla.server.core.state_machine.decision import Command

Response = TypeVar("Response")


class AuditedCommand(Generic[Response]):
    """A wrapper that runs a command and keeps the resulting metadata delta."""

    def __init__(self, command: Command[ControllerContext, Response]) -> None:
        self.command = command
        self.delta: MetadataDelta | None = None
        """The changed metadata, or None if nothing changed."""

    def decide(self, context: ControllerContext) -> Response | None:
        response = self.command.decide(context)

        loader = MetadataLoader(context.image)
        offset = context.state.next_offset
        loader.load_batch([record.message for record in context.records], offset, 0, context.now.wall_ms)
        self.delta = loader.publish() if context.records else None
        return response

    def refused(self, error: ApiError) -> Response:
        self.delta = None
        return self.command.refused(error)

"""The controller as a replicated state machine. The commands live in separate modules, by subject."""

from collections.abc import Sequence
from typing import Any, NamedTuple

from ottla.host.ports import Entropy
from ottla.protocol.errors import ApiError
from ottla.protocol.ids import Ticket
from ottla.server.core.controller.audited_command import AuditedCommand
from ottla.server.core.controller.context import ControllerContext
from ottla.server.core.controller.sessions import SoftState
from ottla.server.core.controller.settings import ControllerConfig
from ottla.server.core.controller.state import ControllerState, apply_all
from ottla.server.core.metadata.record import MetadataRecord
from ottla.server.core.state_machine.decision import Command, Event
from ottla.server.core.state_machine.now import Now


class RefusalLine(str):
    """A log line about a rejected command. Clients can trigger any number of these lines."""

    __slots__ = ()


class ControllerMachine(NamedTuple):
    """Runs controller commands, supplying them with configuration and a source of randomness."""

    entropy: Entropy
    config: ControllerConfig

    def decide(
        self,
        state: ControllerState,
        soft: SoftState,
        command: Command[ControllerContext, Any] | Event[ControllerContext],
        ticket: Ticket,
        now: Now,
    ) -> ControllerContext:
        """Run `command`, and return the context that holds its results."""
        context = ControllerContext(state, soft, ticket, now, self.entropy, self.config)
        refusal = context.run(command)
        if refusal is not None:
            context.log(RefusalLine(_failure(command, refusal)))
        return context

    def apply_all(self, state: ControllerState, records: Sequence[MetadataRecord]) -> ControllerState:
        return apply_all(state, records)

    def forget(self, soft: SoftState, tickets: frozenset[Ticket]) -> SoftState:
        return soft.without_tickets(tickets)


def _failure(command: Command[ControllerContext, Any] | Event[ControllerContext], refusal: ApiError) -> str:
    """Return Kafka's log line explaining the error, since the response carries only the error code."""
    event = type(command.command if isinstance(command, AuditedCommand) else command).__name__
    words = refusal.code.name.removesuffix("_EXCEPTION").split("_")
    exception = "".join(word.capitalize() for word in words) + "Exception"
    return f"{event[0].lower()}{event[1:]}: event failed with {exception}. Exception message: {refusal}"

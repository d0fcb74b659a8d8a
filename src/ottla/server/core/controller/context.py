"""The context in which controller commands run, and helpers that several commands share."""

from typing import Final

from ottla.host.ports import Entropy
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import Ticket
from ottla.server.core.controller.sessions import SoftState
from ottla.server.core.controller.settings import ControllerConfig
from ottla.server.core.controller.state import ControllerState
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.metadata.record import MetadataRecord
from ottla.server.core.state_machine.decision import Context
from ottla.server.core.state_machine.now import Now

RECORDS_MAX: Final = 10_000
"""The maximum number of records that one client request may generate (`MAX_RECORDS_PER_USER_OP`)."""


class ControllerContext(Context[MetadataRecord, SoftState]):
    """Provides a command with state, time, randomness and configuration, and collects its output."""

    __slots__ = ("config", "entropy", "state")

    def __init__(
        self,
        state: ControllerState,
        soft: SoftState,
        ticket: Ticket,
        now: Now,
        entropy: Entropy,
        config: ControllerConfig,
    ) -> None:
        super().__init__(soft, ticket, now)
        self.state = state
        self.entropy = entropy
        self.config = config

    @property
    def image(self) -> MetadataImage:
        return self.state.image

    @property
    def level(self) -> int:
        """The finalized metadata.version."""
        return self.state.image.metadata_version


def check_record_limit(records: list[MetadataRecord]) -> list[MetadataRecord]:
    """Return `records`, or raise ApiError if they exceed the limit for a single client request."""
    if len(records) > RECORDS_MAX:
        raise too_many_records_error()
    return records


def too_many_records_error() -> ApiError:
    """Return the error for a client request that would generate too many records."""
    return ApiError(ErrorCode.POLICY_VIOLATION, "Unable to perform excessively large batch operation.")


def message_of(error: ApiError) -> str | None:
    """Return the error message, or None if it only repeats the error code (`ApiError.fromThrowable`)."""
    return None if error.message == error.code.text else error.message

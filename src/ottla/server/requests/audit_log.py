"""The audit log: who logged in, what was refused, and who changed what. One JSON object per line."""

import json
from collections import Counter
from collections.abc import Callable
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Final

from ottla.protocol.authorization import Operation, Resource, Session
from ottla.server.requests.audited_changes import changes
from ottla.server.requests.permission_log import rule_text
from ottla.server.runtime.loop.clock import Clock

if TYPE_CHECKING:
    from ottla.server.core.metadata.delta import MetadataDelta
    from ottla.server.core.security.authorizer import Decision

_LINES_PER_SECOND_MAX: Final = 20
"""Refusals per client and second that are written. Others are only counted."""
_CHANGING: Final = (Operation.CREATE, Operation.DELETE, Operation.ALTER, Operation.ALTER_CONFIGS)
"""Operations that are also written if they are allowed."""


class AuditLog:
    """Writes the events of one node."""

    def __init__(self, write: Callable[[str], None], clock: Clock) -> None:
        """`write` appends a line."""
        self._write_line, self._clock = write, clock
        self._second = 0
        self._refusals = Counter[str]()
        """Refusals in this second, by client."""

    def login(self, session: Session, listener: str, mechanism: str) -> None:
        """Record that a client logged in, for example with the mechanism `SCRAM-SHA-256`."""
        self._write("login", _client(session) | {"listener": listener, "mechanism": mechanism})

    def failed_login(
        self, host: str, listener: str, mechanism: str, reason: str, user: str | None = None
    ) -> None:
        """Record that a login failed. `reason` must not contain a secret. `user` is the name tried."""
        if self._admits(host):
            client = {"host": host, "listener": listener, "mechanism": mechanism}
            claimed = {} if user is None else {"user": user}
            self._write("failed login", {**claimed, **client, "reason": reason})

    def decision(
        self, decision: "Decision", session: Session, operation: Operation, resource: Resource, request: str
    ) -> None:
        """Record a permission check if it was denied, or if it allows a change."""
        if decision.is_allowed:
            event, is_written = "allowed", operation in _CHANGING
        else:
            event, is_written = "denied", self._admits(f"{session.principal} at {session.client_host}")
        if is_written:
            question = {
                "request": request,
                "operation": operation.name,
                "resource": f"{resource.type.title}:{resource.name}",
            }
            self._write(event, {**_client(session), **question, "rule": rule_text(decision)})

    def changed(self, delta: "MetadataDelta", session: Session, request: str) -> None:
        """Record each changed topic, configuration, ACL, credential and quota."""
        for change in changes(delta):
            self._write("changed", _client(session) | {"request": request, **change._asdict()})

    def _admits(self, client: str) -> bool:
        """Return whether another refusal of this client may be written in this second."""
        second = self._clock.mono_ms() // 1_000
        if second != self._second:
            before, self._second, self._refusals = self._refusals, second, Counter()
            for other, count in before.items():
                if count > _LINES_PER_SECOND_MAX:
                    self._write("omitted", {"client": other, "count": count - _LINES_PER_SECOND_MAX})
        self._refusals[client] += 1
        return self._refusals[client] <= _LINES_PER_SECOND_MAX

    def _write(self, event: str, details: dict[str, object]) -> None:
        time = datetime.fromtimestamp(self._clock.now().wall_ms / 1_000, UTC)
        shown = time.isoformat(timespec="milliseconds").replace("+00:00", "Z")
        self._write_line(json.dumps({"time": shown, "event": event, **details}, ensure_ascii=False))


def _client(session: Session) -> dict[str, object]:
    return {"principal": str(session.principal), "host": session.client_host}

"""The audit log, which records authentications, denied requests and changes as JSON lines."""

import json
from collections import Counter
from collections.abc import Callable
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Final

from ottla.protocol.authorization import Operation, Resource, Session
from ottla.server.requests.audited_changes import AuditedChange, changes
from ottla.server.requests.permission_log import describe_rule
from ottla.server.runtime.limited_log import shortened
from ottla.server.runtime.loop.clock import Clock

if TYPE_CHECKING:
    from ottla.server.core.metadata.delta import MetadataDelta
    from ottla.server.core.security.authorizer import Decision

_REFUSALS_PER_SECOND_MAX: Final = 20
_LINES_PER_HOUR_MAX: Final = 1_000
"""The maximum number of lines per hour for each client and kind of event.

At this rate, it would take a single client months to push older events out of the rotated files.
"""
_CHANGING: Final = (Operation.CREATE, Operation.DELETE, Operation.ALTER, Operation.ALTER_CONFIGS)
"""Operations that are logged when they are allowed, not only when they are denied."""
_REFUSALS: Final = ("denied", "failed login")
_Key = tuple[str, str]
"""A client and a kind of event."""


class _RateLimit:
    """A per-key rate limit. After each period, it reports how many events were over the limit."""

    def __init__(self, events_max: int, period_ms: int, report: Callable[[_Key, int], None]) -> None:
        self._events_max = events_max
        self._period_ms = period_ms
        self._report = report
        self._period = 0
        self._counts = Counter[_Key]()

    def advance(self, now_ms: int) -> None:
        if now_ms // self._period_ms != self._period:
            counts = self._counts
            self._counts = Counter()
            self._period = now_ms // self._period_ms
            for key, count in counts.items():
                if count > self._events_max:
                    self._report(key, count - self._events_max)

    def is_exhausted(self, key: _Key) -> bool:
        return self._counts[key] >= self._events_max

    def admits(self, key: _Key) -> bool:
        self._counts[key] += 1
        return self._counts[key] <= self._events_max


class AuditLog:
    """Writes a node's audit events, with per-client rate limits."""

    def __init__(self, write: Callable[[str], None], clock: Clock) -> None:
        """`write` is called to append each line to the log."""
        self._write_line = write
        self._clock = clock
        self._per_second = _RateLimit(_REFUSALS_PER_SECOND_MAX, 1_000, self._write_omitted)
        self._per_hour = _RateLimit(_LINES_PER_HOUR_MAX, 3_600_000, self._write_omitted)

    def login(self, session: Session, listener: str, mechanism: str) -> None:
        """Record a successful authentication, using a mechanism such as `SCRAM-SHA-256`."""
        if self._admits(_client_label(session), "login"):
            self._write("login", _client(session) | {"listener": listener, "mechanism": mechanism})

    def record_failed_login(
        self, host: str, listener: str, mechanism: str, reason: str, user: str | None = None
    ) -> None:
        """Record a failed attempt to authenticate as `user`. `reason` must not contain any secrets."""
        if self._admits(host, "failed login"):
            client = {"host": host, "listener": listener, "mechanism": mechanism}
            claimed = {} if user is None else {"user": shortened(user)}
            self._write("failed login", {**claimed, **client, "reason": reason})

    def decision(
        self, decision: "Decision", session: Session, operation: Operation, resource: Resource, request: str
    ) -> None:
        """Record an authorization decision if it denies access, or if it allows a change."""
        if decision.is_allowed:
            event = "allowed"
            is_written = operation in _CHANGING and self._admits(_client_label(session), "allowed")
        else:
            event = "denied"
            is_written = self._admits(_client_label(session), "denied")

        if is_written:
            question = {
                "request": request,
                "operation": operation.name,
                "resource": f"{resource.type.title}:{shortened(resource.name)}",
            }
            self._write(event, {**_client(session), **question, "rule": describe_rule(decision)})

    def changed(self, delta: "MetadataDelta", session: Session, request: str) -> None:
        """Record each changed topic, configuration, ACL, credential and quota."""
        for change in changes(delta):
            if _needs_permission(change, session) or self._admits(_client_label(session), "changed"):
                self._write("changed", _client(session) | {"request": request, **change._asdict()})

    def _admits(self, client: str, event: str) -> bool:
        """Count an event against a client's limits, and return whether it may be logged."""
        now_ms = self._clock.mono_ms()
        key = (client, event)
        self._per_second.advance(now_ms)
        self._per_hour.advance(now_ms)

        if event in _REFUSALS and not self._per_hour.is_exhausted(key) and not self._per_second.admits(key):
            return False
        return self._per_hour.admits(key)

    def _write_omitted(self, key: _Key, count: int) -> None:
        self._write("omitted", {"client": key[0], "kind": key[1], "count": count})

    def _write(self, event: str, details: dict[str, object]) -> None:
        time = datetime.fromtimestamp(self._clock.now().wall_ms / 1_000, UTC)
        timestamp = time.isoformat(timespec="milliseconds").replace("+00:00", "Z")
        self._write_line(json.dumps({"time": timestamp, "event": event, **details}, ensure_ascii=False))


def _needs_permission(change: AuditedChange, session: Session) -> bool:
    """Return whether the client needed an ACL to make the change.

    Users can create, renew and expire their own delegation tokens without an ACL.
    """
    if change.kind != "delegation token":
        return True
    return change.before is None and (change.after or {}).get("owner") != str(session.principal)


def _client_label(session: Session) -> str:
    return f"{shortened(str(session.principal))} at {session.client_host}"


def _client(session: Session) -> dict[str, object]:
    return {"principal": shortened(str(session.principal)), "host": session.client_host}

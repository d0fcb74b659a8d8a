"""Planted bugs in authorization, authentication and quotas."""

from typing import Any

from ottla.server.core.security.authorizer import StandardAuthorizer
from ottla.server.core.security.sasl.authenticator import SaslServerAuthenticator
from ottla.server.requests.throttler import Throttler
from ottla.sim.invariants import Invariant
from tests.sim.planted.planting import Plant, PlantedBug, instead
from tests.sim.scenarios.worlds import SECURITY


def _deleted_acls_stay_valid() -> Plant:
    update = StandardAuthorizer.update

    def add(self: StandardAuthorizer, changes: Any) -> None:
        update(self, [change for change in changes if change.after is not None])

    return instead(StandardAuthorizer, "update", add)


def _repeated_requests_are_not_checked_again() -> Plant:
    update = StandardAuthorizer.update

    def keep_version(self: StandardAuthorizer, changes: Any) -> None:
        update(self, changes)
        self.version = 0

    return instead(StandardAuthorizer, "update", keep_version)


def _sessions_never_end() -> Plant:
    return instead(SaslServerAuthenticator, "expire", lambda self: None)


def _clients_above_their_quota_need_not_wait() -> Plant:
    return instead(Throttler, "_pause", lambda self, connection, until_ms: None)


BUGS = (
    PlantedBug("deleted ACLs stay valid", [Invariant.PERMISSIONS], _deleted_acls_stay_valid, SECURITY),
    PlantedBug(
        "repeated requests are not checked again",
        [Invariant.PERMISSIONS],
        _repeated_requests_are_not_checked_again,
        SECURITY,
    ),
    PlantedBug("sessions never end", [Invariant.SESSIONS], _sessions_never_end, SECURITY),
    PlantedBug(
        "clients above their quota need not wait",
        [Invariant.QUOTAS],
        _clients_above_their_quota_need_not_wait,
        SECURITY,
    ),
)

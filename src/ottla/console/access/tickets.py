"""Browser sessions. The cookie holds only a random ticket, and the credentials stay in this process."""

import secrets
from collections.abc import Mapping
from typing import Final

from ottla.client.runtime.ports import wall_ms
from ottla.console.access.cookies import read_cookie
from ottla.web.users import Credentials

_LIFETIME_MS: Final = 8 * 3_600_000
_TICKETS_PER_USER_MAX: Final = 20


class Tickets:
    """Maps tickets to the credentials that users logged in with, which are reverified on every request."""

    def __init__(self) -> None:
        self.cookie_name = f"login-{secrets.token_hex(4)}"
        """A name unique to this console, because browsers share cookies across all ports on a host."""
        self._issued: dict[str, tuple[Credentials, int]] = {}

    def issue(self, credentials: Credentials) -> str:
        now_ms = wall_ms()
        ticket = secrets.token_urlsafe(32)

        # Drop expired tickets, as well as this user's oldest ones if they have too many.
        own = [ticket for ticket, (holder, _) in self._issued.items() if holder == credentials]
        replaced = own[: 1 - _TICKETS_PER_USER_MAX]
        self._issued = {
            ticket: entry
            for ticket, entry in self._issued.items()
            if entry[1] > now_ms and ticket not in replaced
        }

        self._issued[ticket] = credentials, now_ms + _LIFETIME_MS
        return ticket

    def credentials(self, headers: Mapping[str, str]) -> Credentials | None:
        credentials, expires_ms = self._issued.get(read_cookie(headers, self.cookie_name), (None, 0))
        return credentials if expires_ms > wall_ms() else None

    def is_held(self, credentials: Credentials) -> bool:
        return any(
            holder == credentials and expires_ms > wall_ms() for holder, expires_ms in self._issued.values()
        )

    def revoke(self, headers: Mapping[str, str]) -> None:
        self._issued.pop(read_cookie(headers, self.cookie_name), None)

"""Browser sessions. A cookie has only a random ticket, and the credentials stay in this process."""

import secrets
from collections.abc import Mapping
from typing import Final

from ottla.client.runtime.ports import wall_ms
from ottla.console.access.cookies import read_cookie
from ottla.web.users import Credentials

_LIFETIME_MS: Final = 8 * 3_600_000
_TICKETS_PER_USER_MAX: Final = 20


class Tickets:
    """Credentials that were valid when their user logged in. Each request verifies them again."""

    def __init__(self) -> None:
        self.cookie_name = f"login-{secrets.token_hex(4)}"
        """Browsers share cookies between ports, so each console has its own cookie name."""
        self._issued: dict[str, tuple[Credentials, int]] = {}

    def issue(self, credentials: Credentials) -> str:
        now_ms = wall_ms()
        ticket = secrets.token_urlsafe(32)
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
        credentials, ends_ms = self._issued.get(read_cookie(headers, self.cookie_name), (None, 0))
        return credentials if ends_ms > wall_ms() else None

    def is_held(self, credentials: Credentials) -> bool:
        return any(holder == credentials and ends_ms > wall_ms() for holder, ends_ms in self._issued.values())

    def revoke(self, headers: Mapping[str, str]) -> None:
        self._issued.pop(read_cookie(headers, self.cookie_name), None)

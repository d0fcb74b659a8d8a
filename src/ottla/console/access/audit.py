"""The audit trail, which records every login, record access and change as a line of JSON."""

import logging
import os
import sys
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager, suppress
from typing import Final

from ottla.client import Admin, Producer
from ottla.config.config_exception import ConfigException
from ottla.console.config import ConsoleConfig
from ottla.overview.audit import format_audit_line
from ottla.overview.text import Text
from ottla.protocol.errors import AuthorizationFailed, KafkaError
from ottla.web.errors import unavailable
from ottla.web.tokens import login_name
from ottla.web.users import Credentials

_TIMEOUT_MS: Final = 10_000
_log = logging.getLogger("ottla.console")


class AuditTrail:
    """Writes entries to `audit.file` and `audit.topic`, or to standard output if neither is set."""

    def __init__(self, config: ConsoleConfig, producer: Producer | None) -> None:
        self._config = config
        self._producer = producer

    async def write(self, user: str, address: str, action: str, details: Mapping[str, object]) -> None:
        """Store an audit entry.

        Raises HttpError if that fails, so that no action runs without being audited.
        """
        line = format_audit_line(user, address, action, details)
        try:
            if self._producer is not None:
                await self._producer.send(
                    self._config.audit_topic, line.encode(), key=user.encode(errors="replace")
                )
            if self._config.audit_file is not None:
                _append(self._config, f"{line}\n")
            elif self._producer is None:
                sys.stdout.write(f"{line}\n")
                sys.stdout.flush()
        except (OSError, KafkaError) as error:
            _log.error("The audit trail can't be written: %s", error)
            raise unavailable(
                Text("The audit trail can't be written, so the request was rejected. See the console's log.")
            ) from None

    async def write_failed_login(self, credentials: Credentials, address: str) -> None:
        """Record a failed login attempt. Raises HttpError."""
        await self.write("ANONYMOUS", address, "login.refused", {"name": credentials.name[:100]})


@asynccontextmanager
async def open_audit_trail(config: ConsoleConfig) -> AsyncIterator[AuditTrail]:
    """Open the audit file and the audit topic. Raises ConfigException and KafkaError."""
    try:
        _append(config, "")
    except OSError as error:
        raise ConfigException(f"audit.file {config.audit_file} can't be written: {error.strerror}.") from None

    if not config.audit_topic:
        yield AuditTrail(config, None)
        return

    async with Admin(**config.client) as admin:
        with suppress(AuthorizationFailed):  # the topic may already exist
            await admin.create_topic(config.audit_topic, 1, configs={"retention.ms": -1}, exist_ok=True)

    limits = {
        "delivery_timeout_ms": _TIMEOUT_MS,
        "max_block_ms": _TIMEOUT_MS,
        "request_timeout_ms": _TIMEOUT_MS // 2,
    }
    async with Producer(**{**config.client, **limits}) as producer:
        yield AuditTrail(config, producer)


def user_name(credentials: Credentials, *, is_verified: bool, claim: str) -> str:
    """Return the user name to record in the audit trail.

    `is_verified` says whether the password or token was authenticated. If not, the user name that the client
    supplied is ignored.
    """
    if not is_verified:
        return credentials.subject
    return login_name(credentials, claim) or credentials.subject


def _append(config: ConsoleConfig, text: str) -> None:
    """Append to the audit file, reopening it each time so that it can be rotated."""
    if config.audit_file is not None:
        with open(config.audit_file, "a", opener=lambda path, flags: os.open(path, flags, 0o600)) as file:
            file.write(text)

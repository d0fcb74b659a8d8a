"""A TLS context that is reloaded when its settings or files change, so that certificates can be renewed."""

import logging
import ssl
from collections.abc import Callable
from pathlib import Path

from ottla.net.tls.settings import TlsError, TlsSettings
from ottla.net.tls.stores import read_key_pair

_log = logging.getLogger("org.apache.kafka.common.security.ssl.SslFactory")
_Version = tuple[TlsSettings, list[tuple[int, int] | None]]


class CurrentContext:
    """Supplies the context for each new connection. Existing connections keep their original one."""

    def __init__(
        self, create: Callable[[TlsSettings], ssl.SSLContext], settings: Callable[[], TlsSettings]
    ) -> None:
        """Create the initial context. Raises TlsError."""
        self._create = create
        self._settings = settings
        initial = settings()
        self._version = _version(initial)
        self._context = create(initial)
        self._key_pair = read_key_pair(initial)

    def __call__(self) -> ssl.SSLContext:
        """Return the current context. If changed files are unusable, log why and keep the old ones."""
        version = _version(self._settings())
        if version != self._version:
            self._version = version
            try:
                self._replace(version[0])
            except TlsError as error:
                _log.error("Ignoring the changed certificates: %s", error)
            else:
                _log.info("Loaded the changed certificates: %s", ", ".join(version[0].files))
        return self._context

    def expiries(self) -> dict[str, float]:
        """Return the expiry times of the certificate and its issuers.

        The times are in seconds since the Unix epoch, keyed by subject.
        """
        from ottla.net.tls.identity import chain_expiries

        authorities = self().get_ca_certs(binary_form=True)
        return {} if self._key_pair is None else chain_expiries(self._key_pair, authorities)

    def _replace(self, settings: TlsSettings) -> None:
        from ottla.net.tls.replacement import check_replacement

        context = self._create(settings)
        key_pair = read_key_pair(settings)
        check_replacement(self._key_pair, key_pair, settings)
        self._context = context
        self._key_pair = key_pair


def _version(settings: TlsSettings) -> _Version:
    """Return everything that the context depends on: the settings, and each file's mtime and size."""
    return settings, [_file_version(path) for path in settings.files]


def _file_version(path: str) -> tuple[int, int] | None:
    try:
        status = Path(path).stat()
    except OSError:
        return None
    return status.st_mtime_ns, status.st_size

"""Authentication by password file or certificate, without involving the cluster.

Users who authenticate in these ways have full access.
"""

import logging
from collections.abc import Collection
from hmac import compare_digest
from http import HTTPStatus
from pathlib import Path

from ottla.config.config_exception import ConfigException
from ottla.config.properties_file import parse_properties
from ottla.web.errors import HttpError, unavailable
from ottla.web.users import Credentials, User, unauthenticated_error

_log = logging.getLogger("ottla.web")


class PasswordFile:
    """A file of lines like `ana: secret` (`PropertyFileLoginModule`). Edits apply without a restart."""

    def __init__(self, path: Path) -> None:
        """Check that the file defines at least one user. Raises ConfigException."""
        self._path = path
        if not any(self._read().values()):
            raise ConfigException(
                f"The password file {path} doesn't contain any users. Add a line `NAME: PASSWORD`."
            )

    async def verify(self, credentials: Credentials) -> User:
        try:
            expected = self._read().get(credentials.name, "").strip()
        except ConfigException as error:
            _log.error("%s", error)
            raise unavailable("The service can't read its password file.") from None

        if compare_digest(expected.encode(errors="replace"), credentials.password.encode()) and expected:
            return User(credentials.name)
        raise unauthenticated_error("Log in with a name and password from this service's password file.")

    def _read(self) -> dict[str, str]:
        try:
            return parse_properties(self._path.read_bytes(), self._path)
        except OSError as error:
            raise ConfigException(
                f"The password file {self._path} can't be read: {error.strerror}."
            ) from None


class CertificateAuthenticator:
    """Authenticates users by their client certificates, which the listener has already verified."""

    def __init__(self, subjects: Collection[str] | None = None) -> None:
        """`subjects` lists the allowed certificate subjects, such as `CN=ana`. None allows all."""
        self._subjects = subjects

    async def verify(self, credentials: Credentials) -> User:
        if not credentials.subject:
            raise HttpError(HTTPStatus.UNAUTHORIZED, "Connect with HTTPS and a client certificate.")
        if self._subjects is not None and credentials.subject not in self._subjects:
            raise HttpError(
                HTTPStatus.FORBIDDEN, f"The certificate of {credentials.subject} is not authorized."
            )
        return User(credentials.subject)

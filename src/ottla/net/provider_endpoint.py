"""An identity provider's token endpoint or JWKS endpoint."""

import os
import ssl
from collections.abc import Mapping
from http.client import HTTPException
from typing import Any, Final
from urllib.error import HTTPError
from urllib.request import Request

from ottla.config.config_exception import ConfigException, invalid
from ottla.config.system_properties import system_property
from ottla.net.tls.contexts import client_context
from ottla.net.tls.settings import CLIENT_KEYS, TlsError, TlsSettings
from ottla.net.url_opener import url_opener

ALLOWED_URLS: Final = "org.apache.kafka.sasl.oauthbearer.allowed.urls"
_BYTES_MAX: Final = 1024 * 1024
_TIMEOUT_S: Final = 10.0


class ProviderEndpoint:
    """An http, https or file URL. Without `tls`, the system's certificate authorities are trusted."""

    def __init__(self, url: str, tls: ssl.SSLContext | None = None) -> None:
        self.url = url
        self._tls = tls

    @property
    def is_file(self) -> bool:
        return self.url.lower().startswith("file:")

    def fetch(self, *, body: bytes | None = None, headers: Mapping[str, str] | None = None) -> bytes:
        """Fetch the URL, using POST if there is a `body`. This blocks, so use a thread. Raises OSError."""
        if not self.url.lower().startswith(("http://", "https://", "file:")):
            raise OSError(f"{self.url} must use the http, https or file protocol")

        request = Request(self.url, body, dict(headers or {}))  # noqa: S310  checked above
        try:
            with url_opener(self._tls).open(request, timeout=_TIMEOUT_S) as response:
                content: bytes = response.read(_BYTES_MAX)
        except HTTPError as error:
            error.close()  # it holds the connection open
            raise
        except HTTPException as error:
            raise OSError(f"{self.url} sent an invalid response: {type(error).__name__}") from None
        return content


def configured_endpoint(key: str, url: str, options: Mapping[str, str]) -> ProviderEndpoint:
    """Return the endpoint that is configured by the property `key`. Raises ConfigException.

    `options` are the login module's options. Any `ssl.*` options among them apply to connections to the
    provider.
    """
    tls: dict[str, Any] = {field: options[name] for name, field in CLIENT_KEYS.items() if name in options}
    try:
        endpoint = ProviderEndpoint(url.strip(), client_context(TlsSettings(**tls)) if tls else None)
    except TlsError as error:
        raise ConfigException(f"The ssl options in sasl.jaas.config can't be used. {error}") from None

    if not _is_allowed(endpoint):
        raise invalid(
            key,
            url,
            f"The URL cannot be accessed due to restrictions. Update the system property '{ALLOWED_URLS}' to "
            f"allow the URL to be accessed. Add -D{ALLOWED_URLS}={endpoint.url} to KAFKA_OPTS.",
        )
    return endpoint


def _is_allowed(endpoint: ProviderEndpoint) -> bool:
    """Return whether the endpoint is on the allow list.

    File URLs are excluded by default, because a file's content could leak to a broker (CVE-2025-27817).
    """
    listed = system_property(ALLOWED_URLS, os.environ)
    if listed is None:
        return not endpoint.is_file
    return endpoint.url in map(str.strip, listed.split(","))

"""Secures queries in the same way as the cluster secures the tables' topics.

The group reports only each process's host and port, not whether the process uses TLS. The query client and
server must therefore decide whether to use TLS from their own settings, and both must apply the same rule.
"""

import asyncio
from collections.abc import Callable
from ssl import SSLContext
from typing import Final

from ottla.client.connecting.security import tls_settings_of
from ottla.net.listening import is_loopback
from ottla.net.tls.settings import TlsError, TlsSettings
from ottla.streams.group.tasks import HostInfo
from ottla.streams.settings import StreamsSettings, UnusableSetting
from ottla.web.cluster_authenticator import (
    ClusterAuthenticator,
    has_http_credentials,
    requires_authentication,
)
from ottla.web.http_client import HttpClient, own_authorization
from ottla.web.listeners import Listener
from ottla.web.local_authenticators import CertificateAuthenticator
from ottla.web.service import Service

_URL_BYTES_MAX: Final = 2**18
"""The URL size limit. It leaves room for a position with thousands of partitions."""
_TOKEN_S: Final = 10
"""How long a process reuses an access token across queries."""


def query_service(settings: StreamsSettings, endpoint: HostInfo) -> Service:
    """Return the HTTP service that answers this process's queries. Raises UnusableSetting."""
    listener = _listener(settings, endpoint)
    tls = _tls(settings)
    authenticator: ClusterAuthenticator | CertificateAuthenticator | None = None
    if listener.scheme == "https" and not (tls.keystore_location or tls.keystore_key):
        raise UnusableSetting(
            f"The cluster is secured, so queries at {listener.host} need TLS. Set "
            "application_server_keystore_location. If a proxy protects them, set "
            "application_server_behind_proxy."
        )

    if has_http_credentials(settings):
        authenticator = ClusterAuthenticator(settings)
    elif _needs_certificates(settings):
        tls = tls._replace(client_auth="required")
        authenticator = CertificateAuthenticator(_allowed_subjects(settings))

    return Service(
        name="The query service",
        listeners=[listener],
        tls=tls,
        authenticator=authenticator,
        is_behind_proxy=settings.application_server_behind_proxy,
        line_bytes_max=_URL_BYTES_MAX,
        # Let the query time out before the request does, because the query's error gives the reason.
        timeout_s=settings.default_api_timeout_ms / 1000 + 1,
    )


class QueryAccess:
    """The TLS settings and credentials for sending queries. A program uses its own Kafka credentials."""

    def __init__(self, settings: StreamsSettings) -> None:
        self._settings = settings
        self._authorization: dict[str, str] = {}
        self._authorized_until_s = float("-inf")
        self._context: Callable[[], SSLContext] | None = None

    def url_of(self, endpoint: HostInfo) -> str:
        return _listener(self._settings, endpoint).url

    def new_http_client(self) -> HttpClient:
        return HttpClient(self._current_context)

    async def authorization(self) -> dict[str, str]:
        """Return the `Authorization` header. Raises PeerUnreachable."""
        if (now_s := asyncio.get_running_loop().time()) >= self._authorized_until_s:
            self._authorization = await own_authorization(self._settings)
            self._authorized_until_s = now_s + _TOKEN_S
        return self._authorization

    def _current_context(self) -> SSLContext:
        from ottla.web.tls import peer_context  # imports cryptography

        self._context = self._context or peer_context(_tls(self._settings))
        return self._context()


def _listener(settings: StreamsSettings, endpoint: HostInfo) -> Listener:
    is_secured = settings.security_protocol != "PLAINTEXT" and not settings.application_server_behind_proxy
    needs_tls = is_secured and (_needs_certificates(settings) or not is_loopback(endpoint.host))
    has_tls = needs_tls or settings.application_server_keystore_location is not None
    return Listener("https" if has_tls else "http", endpoint.host, endpoint.port)


def _needs_certificates(settings: StreamsSettings) -> bool:
    is_left_to_proxy = settings.application_server_behind_proxy
    return requires_authentication(settings) and not has_http_credentials(settings) and not is_left_to_proxy


def _tls(settings: StreamsSettings) -> TlsSettings:
    """Return the TLS settings for queries.

    Queries use the same trust store as the Kafka clients. They also use the same key store, unless a separate
    one is configured for queries.
    """
    if settings.application_server_keystore_location is None:
        return tls_settings_of(settings)
    return tls_settings_of(settings)._replace(
        keystore_location=settings.application_server_keystore_location,
        keystore_password=settings.application_server_keystore_password,
        key_password=settings.application_server_keystore_password,
        keystore_key=None,
        keystore_certificate_chain=None,
    )


def _allowed_subjects(settings: StreamsSettings) -> set[str]:
    """Return the certificate subjects that are allowed to run queries.

    An explicit list is needed, because this process can't check ACLs on behalf of another client's
    certificate.
    """
    from ottla.net.tls.identity import identity_of
    from ottla.net.tls.stores import read_key_pair

    try:
        key_pairs = map(read_key_pair, (_tls(settings), tls_settings_of(settings)))
        own = {identity_of(key_pair).subject for key_pair in key_pairs if key_pair is not None}
    except TlsError as error:
        raise UnusableSetting(str(error)) from None
    return own | {subject.strip() for subject in settings.application_server_subjects.split(";")}

"""Fetches access tokens from an identity provider for OAUTHBEARER clients (KIP-768)."""

import json
import threading
import time
from base64 import b64encode, urlsafe_b64decode
from collections.abc import Callable, Mapping
from typing import Any
from urllib.parse import urlencode

from ottla.config.config_exception import ConfigException
from ottla.config.text_files import decode_text
from ottla.net.provider_endpoint import ProviderEndpoint, configured_endpoint
from ottla.net.renewal import Renewal


class AccessTokenSource:
    """A thread-safe cache for one token, which is refreshed shortly before it expires.

    The provider's address may also be a file:// URL that points to a token file.
    """

    def __init__(
        self, endpoint: ProviderEndpoint, client_id: str, client_secret: str, scope: str | None
    ) -> None:
        self._endpoint = endpoint
        self._client = (client_id, client_secret)
        self._scope = scope
        self._token = ""
        self._renewal = Renewal()
        self._lock = threading.Lock()

    def __call__(self) -> str:
        """Return a valid token. Raises OSError or ValueError."""
        with self._lock:
            now_s = time.time()
            if self._renewal.is_due(now_s):
                try:
                    self._token = self._fetch()
                except (OSError, ValueError):
                    if not self._renewal.postpone(time.time()):
                        raise
                else:
                    self._renewal.on_success(now_s, _expiry_s(self._token, now_s))
            return self._token

    def _fetch(self) -> str:
        if self._endpoint.is_file:
            return decode_text(self._endpoint.fetch(), self._endpoint.url).strip()

        client = b64encode(":".join(self._client).encode()).decode()
        parameters = {"grant_type": "client_credentials", **({"scope": self._scope} if self._scope else {})}
        headers = {
            "Accept": "application/json",
            "Authorization": f"Basic {client}",
            "Content-Type": "application/x-www-form-urlencoded",
        }

        response = json.loads(self._endpoint.fetch(body=urlencode(parameters).encode(), headers=headers))
        token = (
            response.get("access_token") or response.get("id_token") if isinstance(response, dict) else None
        )
        if not isinstance(token, str):
            raise ValueError(f"{self._endpoint.url} did not respond with an access token")
        return token.strip()


def configured_token_source(
    value: Callable[[str], str | None], options: Mapping[str, str]
) -> AccessTokenSource:
    """Build a token source from Kafka's client properties. Raises ConfigException.

    `value` looks up a property. `options` are the login module's options, which older configurations use
    instead.
    """
    prefix = "sasl.oauthbearer."
    url = value(f"{prefix}token.endpoint.url")
    if url is None:
        raise ConfigException(f"{prefix}token.endpoint.url is missing. OAUTHBEARER needs it.")

    credentials = f"{prefix}client.credentials.client"
    return AccessTokenSource(
        configured_endpoint(f"{prefix}token.endpoint.url", url, options),
        value(f"{credentials}.id") or options.get("clientId", ""),
        value(f"{credentials}.secret") or options.get("clientSecret", ""),
        value(f"{prefix}scope") or options.get("scope"),
    )


def _expiry_s(token: str, now_s: float) -> float:
    """Return a token's expiry time. The signature isn't verified, since only nodes need to do that."""
    try:
        payload = token.split(".")[1]
        claims: Any = json.loads(urlsafe_b64decode(payload + "=" * (-len(payload) % 4)))
        return float(claims["exp"])
    except (LookupError, ValueError, TypeError):
        return now_s  # not a JSON Web Token, so don't cache it

"""Settings for connectors that call an HTTP server. The names match Confluent's HTTP sink."""

import re
from typing import Final, Literal

from ottla.config.config_exception import ConfigException, invalid
from ottla.config.settings import HIDDEN, Secret, check_not_empty, setting
from ottla.connect.connectors.http.assertions import Signer
from ottla.connect.connectors.http.urls import parse_url
from ottla.connect.connectors.proxies import proxy_url
from ottla.connect.connectors.tls_config import TlsClientConfig

_HEADER: Final = re.compile(r"\s*([\w!#$%&'*+.^`|~-]+)\s*:\s*([ -~]*?)\s*", re.ASCII)
_LOGIN_KEYS: Final = {
    "BASIC": ("connection_user", "connection_password"),
    "BEARER": ("bearer_token",),
    "OAUTH2": ("oauth2_token_url", "oauth2_client_id"),
}


def status_codes(ranges: list[str]) -> set[int]:
    """Expand ranges such as `429`, `502-504` and `500-` into status codes. May raise ValueError."""
    codes: set[int] = set()
    for text in ranges:
        match = re.fullmatch(r"([45]\d\d)(-([45]\d\d)?)?", text)
        if match is None:
            raise ValueError("Specify codes from 400 to 599, such as 429,502-504 or 500-")

        first = int(match[1])
        last = int(match[3] or 599) if match[2] else first
        codes.update(range(first, last + 1))
    return codes


def check_token(token: Secret) -> None:
    """Raise ValueError if the token can't be sent in an HTTP header."""
    if not re.fullmatch("[!-~]([ -~]*[!-~])?", token.value):
        raise ValueError("The token must be ASCII, without line breaks or surrounding spaces")


def _check_optional_token(token: Secret) -> None:
    if token.value:
        check_token(token)


class ClientConfig(TlsClientConfig):
    """Settings for authentication, headers, retries and rate limiting."""

    auth_type: Literal["NONE", "BASIC", "BEARER", "OAUTH2"] = "NONE"
    """The authentication method. `OAUTH2` uses the client credentials grant."""
    connection_user: str | None = None
    """The user name for `BASIC`."""
    connection_password: Secret | None = None
    """The password for `BASIC`."""
    bearer_token: Secret | None = setting(default=None, check=_check_optional_token)
    """The token for `BEARER`."""
    oauth2_token_url: str | None = setting(default=None, syntax="URL")
    """The token endpoint for `OAUTH2`."""
    oauth2_client_id: str | None = None
    """The client id for `OAUTH2`."""
    oauth2_client_secret: Secret | None = None
    """The client secret for `OAUTH2`."""
    oauth2_client_key: Secret | None = None
    """The private key for signing assertions (RFC 7523), in PEM format. Use this instead of the client
    secret."""
    oauth2_client_key_id: str | None = None
    """The key id (`kid`) under which the public key is registered with the server."""
    oauth2_assertion_algorithm: Literal["RS256", "RS384", "RS512", "PS256", "PS384", "PS512"] = "RS384"
    """The signing algorithm to use with an RSA key. For an EC key, the curve determines the algorithm."""
    oauth2_assertion_audience: str | None = None
    """The assertion's `aud` claim. Defaults to `oauth2.token.url`."""
    oauth2_audience: str | None = None
    """The `audience` parameter to send in token requests, which some servers require."""
    oauth2_client_scope: str | None = None
    """The scopes to ask for, separated by spaces."""
    oauth2_client_auth_mode: Literal["header", "url"] = "header"
    """Whether the client id and secret go in the `Authorization` header or in the URL-encoded body."""
    oauth2_token_property: str = "access_token"  # noqa: S105
    """The field in the token response that contains the token."""
    headers: Secret | None = setting(default=None, syntax="HEADERS")
    """Extra headers to send, each as `Name:value`. They are treated as secret, because any of them could be a
    credential."""
    sensitive_headers: Secret | None = setting(default=None, syntax="HEADERS")
    """More headers, in the same form as `headers`. This setting exists for compatibility with Confluent's
    connector."""
    header_separator: str = setting(default="|", check=check_not_empty)
    """The string that separates one header from the next."""
    http_proxy_host: str | None = setting(default=None, syntax="URL")
    """The host of an HTTP proxy to use for all requests, including token requests."""
    http_proxy_port: int = setting(default=0, type="INT", at_least=0, at_most=65_535)
    """The proxy's port. Defaults to the standard port for its scheme."""
    http_proxy_user: str | None = None
    """The user name for the proxy."""
    http_proxy_password: Secret | None = None
    """The password for the proxy."""
    http_request_timeout_ms: int = setting(default=30_000, at_least=1)
    """The request timeout, including the time to connect and to read the response."""
    retry_on_status_codes: list[str] = setting(default=["408", "425", "429", "500-"], check=status_codes)
    """The status codes that cause a retry."""
    retry_backoff_ms: int = setting(default=3_000, at_least=0)
    """The minimum back-off before a retry. A longer `Retry-After` from the server takes precedence."""
    max_retries: int | None = setting(default=None, at_least=0, type="INT")
    """How many times to retry a request before the task fails. Unlimited by default."""
    max_requests_per_second: float | None = setting(default=None, at_least=0.001)
    """The maximum request rate, across all tasks."""

    def __post_init__(self) -> None:
        for kind, names in _LOGIN_KEYS.items():
            for name in names:
                key = name.replace("_", ".")
                value = getattr(self, name)
                is_set = bool(value.value if isinstance(value, Secret) else value)
                if is_set != (kind == self.auth_type):
                    raise ConfigException(
                        f"{key} needs auth.type={kind}." if is_set else f"auth.type={kind} needs {key}."
                    )

        proofs = [
            proof for proof in (self.oauth2_client_secret, self.oauth2_client_key) if proof and proof.value
        ]
        if len(proofs) != (self.auth_type == "OAUTH2"):
            raise ConfigException(
                "auth.type=OAUTH2 needs either oauth2.client.secret or oauth2.client.key, and neither works "
                "with any other auth.type."
            )

        # Parse the remaining settings now, so that mistakes are reported during validation.
        self.signer()
        self.proxy()
        if self.oauth2_token_url:
            parse_url("oauth2.token.url", self.oauth2_token_url)
        self.extra_headers()

    def proxy(self) -> str | None:
        """Return the proxy's URL with its credentials, raising ConfigException if it is invalid."""
        port = f":{self.http_proxy_port}" if self.http_proxy_port else ""
        address = self.http_proxy_host and f"{self.http_proxy_host}{port}"
        return proxy_url("http.proxy", address, self.http_proxy_user, self.http_proxy_password)

    def signer(self) -> Signer | None:
        """Return a signer for `oauth2.client.key` if it is set, raising ConfigException if it is invalid."""
        if not (self.oauth2_client_key and self.oauth2_client_key.value):
            return None
        try:
            return Signer(self.oauth2_client_key.value, self.oauth2_assertion_algorithm)
        except ValueError as error:
            raise invalid("oauth2.client.key", HIDDEN, str(error)) from None

    def extra_headers(self) -> dict[str, str]:
        """Parse `headers` and `sensitive.headers`, raising ConfigException if they are invalid."""
        texts = [headers.value for headers in (self.headers, self.sensitive_headers) if headers]
        headers = {}
        for text in filter(str.strip, self.header_separator.join(texts).split(self.header_separator)):
            match = _HEADER.fullmatch(text)
            if match is None or match[1].lower() in (
                "content-length",
                "content-encoding",
                "transfer-encoding",
            ):
                raise ConfigException(
                    "headers and sensitive.headers must have the form Name:value|Name:value, in ASCII, and "
                    "must not include Content-Length, Content-Encoding or Transfer-Encoding."
                )
            headers[match[1].title()] = match[2]
        return headers

"""Temporary credentials for an IAM role, obtained with the AWS STS `AssumeRole` action."""

import asyncio
import re
import ssl
from collections.abc import Mapping
from contextlib import aclosing
from dataclasses import dataclass, field
from datetime import UTC, datetime
from http import HTTPStatus
from typing import Any, Final
from urllib.parse import urlencode

from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from botocore.exceptions import BotoCoreError, ClientError
from botocore.session import Session

from ottla.client.runtime.ports import wall_ms
from ottla.connect import ConnectError, Retry
from ottla.net.renewal import Renewal
from ottla.web.http_client import HttpClient, PeerUnreachable
from ottla.web.messages import Response

_RENEWAL_MARGIN_S: Final = 600
"""This must exceed the 5 minutes before their expiry at which `obstore` asks for new credentials."""
_TIMEOUT_S: Final = 30
_RESPONSE_BYTES_MAX: Final = 2**16
_ELEMENTS: Final = {
    "access_key_id": "AccessKeyId",
    "secret_access_key": "SecretAccessKey",
    "token": "SessionToken",
}


@dataclass(kw_only=True, repr=False)
class AssumedRole:
    """A credential provider for `obstore`. Call `renew` before each request."""

    endpoint: str
    region: str
    parameters: Mapping[str, str]
    """The `AssumeRole` parameters, such as `RoleArn`."""
    key: tuple[str, str] | None
    """The caller's access key id and secret, or None to use the worker's own credentials."""
    proxy: str | None
    authorities: bytes | None
    """PEM certificates to trust in addition to the system's."""
    _credentials: dict[str, Any] = field(default_factory=dict)
    _renewal: Renewal = field(default_factory=Renewal)
    _renewing: asyncio.Lock = field(default_factory=asyncio.Lock)

    def __call__(self) -> Any:
        return self._credentials

    async def renew(self) -> None:
        """Fetch new credentials if the current ones are about to expire. May raise Retry or ConnectError."""
        async with self._renewing:
            now_s = wall_ms() / 1000
            if not self._renewal.is_due(now_s):
                return
            try:
                self._credentials = _parse_credentials(await self._ask())
            except ConnectError:
                if not self._renewal.postpone(wall_ms() / 1000):
                    raise
            else:
                expiry_s = self._credentials["expires_at"].timestamp()
                self._renewal.on_success(now_s, expiry_s, margin_s=_RENEWAL_MARGIN_S)

    async def _ask(self) -> Response:
        body = urlencode({"Action": "AssumeRole", "Version": "2011-06-15", **self.parameters}).encode()
        headers = await asyncio.to_thread(self._signed_headers, body)
        client = HttpClient(self._tls_context, response_bytes_max=_RESPONSE_BYTES_MAX, proxy=self.proxy)
        try:
            async with aclosing(client):
                return await client.call(
                    "POST", self.endpoint, "/", timeout_s=_TIMEOUT_S, headers=headers, body=body
                )
        except PeerUnreachable as error:
            raise Retry(f"The role can't be assumed right now. {error}") from None

    def _signed_headers(self, body: bytes) -> dict[str, str]:
        """Sign a request. This may block while `botocore` fetches the machine's credentials."""
        try:
            caller = Credentials(*self.key) if self.key else Session().get_credentials()
            frozen = caller and caller.get_frozen_credentials()
        except (BotoCoreError, ClientError) as error:
            raise Retry(f"The worker's credentials are unavailable: {type(error).__name__}.") from None
        if not frozen:  # the instance metadata service may be down
            raise Retry("The worker has no credentials with which to assume the role. Set aws.access.key.id.")

        headers = {"Content-Type": "application/x-www-form-urlencoded"}
        request = AWSRequest("POST", f"{self.endpoint.rstrip('/')}/", headers, body)
        SigV4Auth(frozen, "sts", self.region).add_auth(request)
        return dict(request.headers)

    def _tls_context(self) -> ssl.SSLContext:
        context = ssl.create_default_context()
        if self.authorities:
            context.load_verify_locations(cadata=self.authorities.decode("ascii", "ignore"))
        return context


def _parse_credentials(response: Response) -> dict[str, Any]:
    """Extract the credentials from an STS response, raising Retry or ConnectError if there are none."""
    texts = dict(re.findall(r"<(\w+)>\s*([^<>\s]+)\s*</\1>", response.body.decode(errors="replace")))
    cause = texts.get("Code", f"status {response.status}")[:64]
    is_busy = response.status == HTTPStatus.TOO_MANY_REQUESTS or cause == "Throttling"
    if is_busy or response.status >= HTTPStatus.INTERNAL_SERVER_ERROR:
        raise Retry(f"The role can't be assumed right now: {cause}.")

    try:
        expiry = datetime.fromisoformat(texts["Expiration"]).astimezone(UTC)
        return {name: texts[element] for name, element in _ELEMENTS.items()} | {"expires_at": expiry}
    except (KeyError, ValueError):
        raise ConnectError(
            f"STS rejected the request to assume the role: {cause}. Check the aws.sts.* settings, the "
            "credentials, and the role's trust policy."
        ) from None

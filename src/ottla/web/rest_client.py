"""A client for JSON REST APIs, such as Kafka Connect's."""

import json
from collections.abc import Mapping, Sequence
from http import HTTPStatus
from typing import Any, NamedTuple

from ottla.web.errors import HttpError
from ottla.web.http_client import HttpClient, PeerUnreachable


class UnexpectedResponse(Exception):
    """The response isn't JSON, so the address probably belongs to a different program."""


class RestClient(NamedTuple):
    """A client that fails over between the instances of one service."""

    urls: Sequence[str]
    http: HttpClient
    headers: Mapping[str, str]

    async def call(self, method: str, path: str, body: object = None, *, timeout_s: float) -> Any:
        """Return the decoded response. Raises HttpError, PeerUnreachable or UnexpectedResponse."""
        data = b"" if body is None else json.dumps(body).encode()
        headers = {"Content-Type": "application/json", **self.headers}

        reasons = []
        for url in self.urls:
            try:
                response = await self.http.call(
                    method, url, path, timeout_s=timeout_s, headers=headers, body=data
                )
                if response.status >= HTTPStatus.MULTIPLE_CHOICES:
                    raise HttpError(max(response.status, HTTPStatus.BAD_REQUEST), response.error_message)
                return json.loads(response.body or b"null")
            except PeerUnreachable as error:
                if method != "GET" and error.may_have_arrived:  # a retry could apply the change twice
                    raise
                reasons.append(str(error))
            except ValueError:
                raise UnexpectedResponse from None
        raise PeerUnreachable(" ".join(reasons), may_have_arrived=False)

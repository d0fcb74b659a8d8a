"""Prevents a form from changing a topic that was deleted and recreated after the form was shown."""

from collections.abc import Collection
from hashlib import sha256
from http import HTTPStatus

from ottla.console.request import ConsoleRequest
from ottla.overview.text import Text
from ottla.web.errors import HttpError


def identity(request: ConsoleRequest, topics: Collection[str]) -> str:
    """Return a digest of the topics' cached ids, for the form's hidden `identity` field."""
    return sha256(b"".join(map(request.cluster.view.topic_id, sorted(topics)))).hexdigest()


async def check_identity(request: ConsoleRequest, topics: Collection[str]) -> None:
    """Raise HttpError if any topic id has changed. Forms without an `identity` field aren't checked."""
    if shown := request.form.get("identity"):
        await request.cluster.refresh(topics)
        if shown != identity(request, topics):
            text = Text(
                "The topic has been deleted since this page was loaded. Nothing was changed. Reload the page."
            )
            raise HttpError(HTTPStatus.CONFLICT, text)

"""Discovers the pages, enforces the rules common to all of them, and renders errors."""

import pkgutil
from collections.abc import Iterator, Mapping
from contextlib import suppress
from functools import partial
from http import HTTPStatus
from importlib import import_module
from typing import Final

from ottla.console import pages
from ottla.console.access.single_sign_on import explain_rejection
from ottla.console.request import Console, ConsoleRequest, Page
from ottla.console.watching.denials import IS_POLLING
from ottla.console.watching.watcher import StillLoading
from ottla.overview.findings import NotFound
from ottla.overview.records.scanning.cursor import ReadRefused
from ottla.overview.text import Text
from ottla.protocol.errors import (
    ApiError,
    AuthenticationFailed,
    AuthorizationFailed,
    GroupNotFound,
    KafkaError,
    UnknownTopicOrPartition,
)
from ottla.web.errors import HttpError
from ottla.web.messages import Request, Response, error_response
from ottla.web.routes import Route
from ottla.web.tokens import has_expired
from ottla.web.users import unauthenticated_error

_PUBLIC_BODY_BYTES_MAX: Final = 2**16
_STATUSES: Final = (
    (AuthenticationFailed, HTTPStatus.UNAUTHORIZED),
    (AuthorizationFailed, HTTPStatus.FORBIDDEN),
    (NotFound | UnknownTopicOrPartition | GroupNotFound, HTTPStatus.NOT_FOUND),
    (TimeoutError, HTTPStatus.GATEWAY_TIMEOUT),
    (ApiError | ReadRefused, HTTPStatus.BAD_REQUEST),
    (KafkaError, HTTPStatus.BAD_GATEWAY),
)
_PERMISSIONS: Final = {
    **dict.fromkeys(("messages.read", "messages.search", "messages.export"), "Read (Topic)"),
    "messages.produce": "Write (Topic)",
    "messages.copy": "Read (Topic {topic}), Write (Topic {to})",
    "dead-letters.read": "Read (Topic {topic}), Read (Topic {topic}.replay-state)",
    **dict.fromkeys(
        ("dead-letters.replay", "dead-letters.discard"),
        "Read (Topic {topic}), Read and Write (Topic {topic}.replay-state)",
    ),
    **dict.fromkeys(
        ("consumer.skip", "consumer.reprocess", "consumer.cancel"),
        "Read (Topic DEAD_LETTER_TOPIC), Read and Write (Topic DEAD_LETTER_TOPIC.replay-state)",
    ),
    "topic.create": "Create (Topic)",
    "topic.configure": "AlterConfigs (Topic)",
    "topic.partitions": "Alter (Topic)",
    "topic.empty": "Delete (Topic)",
    "topic.delete": "Delete (Topic)",
    "group.delete": "Delete (Group)",
    "group.reset": "Read (Group), Read (Topic)",
    **dict.fromkeys(("user.password", "user.delete", "acl.create", "acl.delete"), "Alter (Cluster)"),
}
"""The ACLs that each audited action requires, since Kafka's errors don't say which one is missing."""


def all_pages() -> Iterator[Page]:
    for module in pkgutil.iter_modules(pages.__path__):
        yield from getattr(import_module(f"{pages.__name__}.{module.name}"), "PAGES", ())


def routes(console: Console) -> list[Route]:
    return [
        Route(
            page.method,
            page.path,
            partial(_respond, console, page),
            is_public=page.is_public,
            body_bytes_max=_PUBLIC_BODY_BYTES_MAX if page.is_public else None,
            is_audited=page.is_change,
            name_in_body=None if "{" in page.path else partial(_name_in_form, console),
        )
        for page in all_pages()
    ]


def _name_in_form(console: Console, http: Request) -> str:
    return ConsoleRequest(console, http).form.get("name", "").strip()


def error_page(console: Console, error: HttpError, headers: Mapping[str, str], address: str) -> Response:
    """Render an error as a page (or the login form) for browsers, and as JSON for other clients."""
    if error.status == HTTPStatus.UNAUTHORIZED and console.config.sso_token_header:
        return _token_rejection(console, error, headers, address)

    if error.status == HTTPStatus.UNAUTHORIZED:
        console.log_out(headers)  # otherwise every later request would count as a failed login
        if "X-Ottla-Script" in headers:  # avoid the browser's password prompt, whose cache outlives a logout
            error = HttpError(error.status, Text("Your session has expired. Reload the page to log in."))

    if "text/html" not in headers.get("Accept", ""):
        return error_response(error)

    template = "login.html" if error.status == HTTPStatus.UNAUTHORIZED else "error.html"
    if isinstance(error, StillLoading):
        template = "loading.html"
    return console.render(headers, address, template, error.status, {"error": error})


def _token_rejection(
    console: Console, error: HttpError, headers: Mapping[str, str], address: str
) -> Response:
    """Build a response that explains why single sign-on failed."""
    has_token = console.browser_credentials(headers) is not None
    is_page = "text/html" in headers.get("Accept", "")
    if not (has_token or is_page or "X-Ottla-Script" in headers):
        return error_response(error)  # the client is a program that sends a password, such as Prometheus

    explained = HttpError(error.status, explain_rejection(console.config.sso_token_header, headers))
    if not is_page:
        return error_response(explained)

    # A request without a token probably bypassed the proxy, in which case the proxy's logout URL wouldn't
    # work.
    values = {"error": explained, "logout_url": console.config.sso_logout_url if has_token else ""}
    return console.render(headers, address, "token_rejected.html", error.status, values)


async def _respond(console: Console, page: Page, http: Request) -> Response:
    if http.user.settings is not None and has_expired(http.credentials):
        raise unauthenticated_error("The token has expired.")  # the server caches logins for a few seconds

    request = ConsoleRequest(console, http)
    IS_POLLING.set(page.method == "GET" and ("X-Ottla-Script" in http.headers or page.path == "/metrics"))
    is_change = page.is_change

    try:
        if is_change and console.config.is_read_only:
            raise HttpError(HTTPStatus.FORBIDDEN, Text("This console is read-only."))
        if is_change:
            request.check_not_audit_topic(http.parts.get("topic"))
        response = await page.handler(request)
    except (HttpError, KafkaError, NotFound, ReadRefused) as error:
        refusal = (
            error if isinstance(error, HttpError) else _to_http_error(error, request, is_change=is_change)
        )

        if request.audited is None and is_change and refusal.status == HTTPStatus.FORBIDDEN:
            request.audited = "change.refused", {"path": http.raw_path}
        if request.audited is not None:
            action, details = request.audited
            with suppress(HttpError):  # an audit failure has already been logged
                reason = error.code.name if isinstance(error, ApiError) else f"HTTP {refusal.status}"
                await request.audit(action, **details, error=reason)
        raise refusal from None

    assert request.audited is not None or not is_change, "every change must be audited"
    return response


def _to_http_error(error: Exception, request: ConsoleRequest, *, is_change: bool) -> HttpError:
    status = next(status for kind, status in _STATUSES if isinstance(error, kind))
    if isinstance(error, AuthorizationFailed) and (needed := _needed_permissions(request)):
        text = Text(
            "{error} This requires these Kafka permissions: {needed}.", error=str(error), needed=needed
        )
        return HttpError(status, text)

    if status is HTTPStatus.GATEWAY_TIMEOUT:  # the original message is written for client logs, not for users
        text = Text("The brokers did not respond in time.")
        if is_change:
            text = Text("{error} The change may still take effect.", error=text)
        return HttpError(status, text)

    return HttpError(status, error.args[0] if error.args and isinstance(error.args[0], str) else str(error))


def _needed_permissions(request: ConsoleRequest) -> str:
    """Return the ACLs that the request requires, or an empty string if they aren't known."""
    action, details = request.audited or ("", {})
    return _PERMISSIONS.get(action, "").format_map(details)

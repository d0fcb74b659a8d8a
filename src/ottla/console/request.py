"""The request object that page handlers receive, with the user's cluster view and response helpers."""

from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass
from datetime import UTC
from functools import cached_property
from http import HTTPStatus
from typing import NamedTuple
from urllib.parse import parse_qsl, urlencode

from ottla.client.connecting.cluster import Cluster
from ottla.client.connecting.security import user_of
from ottla.client.runtime.ports import wall_ms
from ottla.console.access.audit import AuditTrail, user_name
from ottla.console.access.cookies import read_cookie, set_cookie
from ottla.console.access.single_sign_on import forwarded_credentials
from ottla.console.access.tickets import Tickets
from ottla.console.config import ConsoleConfig
from ottla.console.rendering.language import preferred_language
from ottla.console.rendering.templates import Templates, decode_path_segment
from ottla.console.watching.watcher import Watcher, Watchers
from ottla.overview.records.scanning.cursor import ReadRefused
from ottla.overview.records.scanning.times import parse_time
from ottla.overview.text import Text
from ottla.web.errors import HttpError
from ottla.web.messages import Request, Response
from ottla.web.tokens import login_name, token_owner
from ottla.web.users import Credentials


@dataclass(frozen=True, kw_only=True)
class Console:
    """The state shared by all requests."""

    config: ConsoleConfig
    watchers: Watchers
    audit: AuditTrail
    tickets: Tickets
    templates: Mapping[str, Templates]
    """The templates for each language, keyed by language code."""
    verifies_names: bool
    """Whether users log in with a password or token, as opposed to a certificate or no authentication."""

    def browser_credentials(self, headers: Mapping[str, str]) -> Credentials | None:
        """Return the token forwarded by the proxy, or the credentials entered in the login form."""
        if header := self.config.sso_token_header:
            return forwarded_credentials(header, headers)
        return self.tickets.credentials(headers)

    def log_out(self, headers: Mapping[str, str]) -> None:
        """Revoke a browser's ticket. If that was the user's last ticket, stop polling for the user."""
        credentials = self.tickets.credentials(headers)
        self.tickets.revoke(headers)
        if credentials and not self.tickets.is_held(credentials):
            self.watchers.end(credentials)

    def templates_for(self, headers: Mapping[str, str]) -> Templates:
        chosen = self.templates.get(read_cookie(headers, "language"))
        return chosen or self.templates[preferred_language(headers.get("Accept-Language", ""))]

    def render(
        self,
        headers: Mapping[str, str],
        address: str,
        template: str,
        status: int,
        values: Mapping[str, object],
    ) -> Response:
        """Render a page, adding the values that `layout.html` needs.

        `address` is the page's path and query.
        """
        is_update = "X-Ottla-Script" in headers
        notice = "" if is_update else read_cookie(headers, "notice")
        shared = {
            "address": address,
            "section": address.removeprefix(self.config.base_path)
            .partition("?")[0]
            .strip("/")
            .partition("/")[0],
            "theme": read_cookie(headers, "theme"),
            "notice": notice,
            "can_change": not self.config.is_read_only,
            "now_ms": wall_ms(),
            "request": None,
        }

        cookie = set_cookie("notice", "", base_path=self.config.base_path) if notice else {}
        return self.templates_for(headers).render(template, shared | dict(values), status, cookie)


class ConsoleRequest:
    """A request to the console, along with the user who made it and their language."""

    def __init__(self, console: Console, http: Request) -> None:
        self.console = console
        self.http = http
        self.config = console.config
        self.parts = {key: decode_path_segment(part) for key, part in http.parts.items()}
        self.parameters = list(http.parameters)
        self.query = dict(http.parameters)
        self.credentials = http.credentials
        """The user's verified credentials. The login and logout pages are public, so their handlers set this
        attribute themselves."""
        self.templates = console.templates_for(http.headers)
        self.url = self.templates.url
        self.audited: tuple[str, Mapping[str, object]] | None = None

    @property
    def user_name(self) -> str:
        """The user's name, or an empty string if authentication is disabled."""
        is_verified = self.console.verifies_names
        return user_name(self.credentials, is_verified=is_verified, claim=self.config.user_claim)

    @property
    def principal(self) -> str:
        """The principal that ACLs must name for this user, or an empty string if it isn't known.

        For a token, this assumes that the brokers use the `sub` claim, which is their default.
        """
        if self.http.user.settings is not None and self.credentials.token:
            name: str | None = login_name(self.credentials, "sub")
        else:
            name = user_of(self.cluster.settings)
        return f"User:{name}" if name else ""

    @property
    def has_limited_view(self) -> bool:
        """Whether the user may not describe the cluster, so that an empty page proves nothing."""
        return self.watcher.latest is not None and self.watcher.latest.cluster.is_quorum_hidden

    @cached_property
    def watcher(self) -> Watcher:
        return self.console.watchers.of(self.http.user, self.credentials, self.user_name)

    @property
    def cluster(self) -> Cluster:
        """The cluster connections, which carry this user's own Kafka permissions."""
        return self.watcher.cluster

    @cached_property
    def form(self) -> dict[str, str]:
        """The submitted form fields. Looking up a missing field raises HttpError."""
        return _Form(parse_qsl(self.http.body.decode(errors="replace"), keep_blank_values=True))

    def add_form_to_query(self) -> None:
        """Treat the form's fields as query parameters, except that `here` never puts them in a URL."""
        self.parameters += parse_qsl(self.http.body.decode(errors="replace"))
        self.query = dict(self.parameters)

    def query_values(self, name: str) -> list[str]:
        """Return all non-empty values of a repeatable query parameter."""
        return [value for key, value in self.parameters if key == name and value]

    def int_parameter(self, name: str, default: int | None = None) -> int:
        """Return a form field or query parameter as a non-negative integer. Raises HttpError if invalid."""
        text = (self.form if self.http.method == "POST" else self.query).get(name, "").strip()
        if not text and default is not None:
            return default
        if not (text.isascii() and text.isdecimal() and len(text) < 19):
            raise HttpError(HTTPStatus.BAD_REQUEST, Text("{name} must be a whole number.", name=name))
        return int(text)

    def time_ms(self, name: str) -> int | None:
        """Parse a query parameter as milliseconds since the epoch, or return None if it isn't a valid time.

        Times without a zone are interpreted as UTC.
        """
        try:
            return parse_time(self.query.get(name, ""), wall_ms(), UTC)
        except ReadRefused:
            return None

    def here(self, **changes: object) -> str:
        """Return this page's URL with `changes` applied to its query. Empty parameters are dropped."""
        current: dict[str, list[str]] = {}
        for name, value in self.http.parameters:
            if value:
                current.setdefault(name, []).append(value)

        changed = {name: [] if value in (None, "") else [value] for name, value in changes.items()}
        query = urlencode({**current, **changed}, doseq=True, errors="replace")
        return f"{self.config.base_path}{self.http.raw_path or '/'}{query and '?'}{query}"

    async def audit(self, action: str, **details: object) -> None:
        """Write an audit entry. Call this before reading or changing anything.

        `details` must not contain record contents or secrets. If the handler fails afterwards, a second entry
        records the error. Raises HttpError if the entry can't be written.
        """
        person = token_owner(self.credentials) if self.console.verifies_names else None
        entry = {"sub": person.sub, **details} if person else details
        await self.console.audit.write(self.user_name or "ANONYMOUS", self.http.address, action, entry)
        self.audited = action, details

    def check_not_audit_topic(self, topic: str | None) -> None:
        """Raise HttpError if `topic` is the audit topic.

        ACLs can't protect that topic, because users may share the principal that writes the audit trail.
        """
        if topic and topic == self.config.audit_topic:
            raise HttpError(HTTPStatus.FORBIDDEN, Text("The audit trail can't be changed in the console."))

    def render(self, template: str, /, **values: object) -> Response:
        return self.console.render(
            self.http.headers, self.here(), template, HTTPStatus.OK, {"request": self, **values}
        )

    def redirect(self, url: str, notice: str = "", headers: Mapping[str, str] | None = None) -> Response:
        """Redirect the browser to another page, which displays `notice` once.

        If the request came from the page's script, the script performs the redirect itself.
        """
        text = str(self.templates.language.translated(notice))[:400]
        cookie = set_cookie("notice", text, base_path=self.config.base_path, age_s=30) if text else {}
        status = HTTPStatus.NO_CONTENT if "X-Ottla-Script" in self.http.headers else HTTPStatus.SEE_OTHER
        return Response(status, headers={"Location": url, **cookie, **(headers or {})})


class InvalidFields(HttpError):
    """A form was rejected.

    The page's script displays each of the `field_errors` next to the input with the matching `data-field`.
    """

    def __init__(self, message: str, field_errors: Mapping[str, str]) -> None:
        super().__init__(HTTPStatus.BAD_REQUEST, message)
        self.field_errors = field_errors


class _Form(dict[str, str]):
    def __missing__(self, name: str) -> str:
        raise HttpError(HTTPStatus.BAD_REQUEST, Text("The form is missing the field {name}.", name=name))


class Page(NamedTuple):
    """A path and its handler. POSTs count as changes, so they are audited and blocked in read-only mode."""

    method: str
    path: str
    handler: Callable[[ConsoleRequest], Awaitable[Response]]
    """Builds the response, or rejects the request by raising HttpError, KafkaError or NotFound."""
    is_public: bool = False
    """Whether the page works without authentication and without the cluster."""
    only_reads: bool = False
    """Whether the page changes nothing. It uses POST so that other sites can't trigger it through a link."""

    @property
    def is_change(self) -> bool:
        return self.method == "POST" and not (self.is_public or self.only_reads)

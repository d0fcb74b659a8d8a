"""Routes that don't show cluster data: login, language, theme, shared links and static files."""

from contextlib import suppress
from http import HTTPStatus
from typing import Final

from ottla.console.access.cookies import set_cookie
from ottla.console.rendering.templates import static_files
from ottla.console.request import ConsoleRequest, Page
from ottla.overview.text import Text
from ottla.web.errors import HttpError
from ottla.web.messages import Response
from ottla.web.users import password_credentials, read_credentials

_TYPES: Final = {
    "css": "text/css; charset=utf-8",
    "js": "text/javascript; charset=utf-8",
    "svg": "image/svg+xml",
}
_YEAR_S: Final = 365 * 86_400


async def log_in(request: ConsoleRequest) -> Response:
    if request.config.sso_token_header:
        raise HttpError(
            HTTPStatus.FORBIDDEN, Text("This console uses single sign-on instead of a login form.")
        )

    name, password, token = (request.form.get(field, "") for field in ("name", "password", "token"))
    credentials = (
        read_credentials(f"Bearer {token}", "") if token.strip() else password_credentials(name, password)
    )
    try:
        await request.http.log_in(credentials)
    except HttpError as error:
        if error.status != HTTPStatus.UNAUTHORIZED:
            raise
        raise HttpError(HTTPStatus.FORBIDDEN, Text("Incorrect username, password or token.")) from None

    request.credentials = credentials
    await request.audit("login")
    return _redirect_back(request, _ticket_cookie(request, request.console.tickets.issue(credentials)))


async def log_out(request: ConsoleRequest) -> Response:
    if request.config.sso_token_header:
        return await _log_out_of_proxy(request)

    if credentials := request.console.tickets.credentials(request.http.headers):
        request.console.log_out(request.http.headers)
        request.credentials = credentials
        with suppress(HttpError):  # already logged, and mustn't prevent the logout
            await request.audit("logout")
    return request.redirect(request.url(), headers=_ticket_cookie(request, ""))


async def _log_out_of_proxy(request: ConsoleRequest) -> Response:
    """End the proxy's session, even if the token can't be verified or the audit trail can't be written."""
    if credentials := request.console.browser_credentials(request.http.headers):
        with suppress(HttpError):
            # Verify the token first. Otherwise, a forged token could stop someone else's watcher, and the
            # logout would be audited in their name.
            await request.http.log_in(credentials)
            request.credentials = credentials
            request.console.watchers.end(credentials)
            await request.audit("logout")
    return request.redirect(request.config.sso_logout_url)


async def set_preference(request: ConsoleRequest) -> Response:
    name = "theme" if "theme" in request.form else "language"
    return _redirect_back(
        request, set_cookie(name, request.form[name][:10], base_path=request.config.base_path, age_s=_YEAR_S)
    )


async def open_shared_link(request: ConsoleRequest) -> Response:
    """Let the browser save a shared search before single sign-on, whose login would drop the fragment."""
    topic = request.parts.get("topic")
    target = request.url("topics", topic, "messages") if topic else request.url("search")
    return request.render("shared_link.html", target=target)


async def get_static(request: ConsoleRequest) -> Response:
    name = request.parts["name"]
    if name not in static_files():
        raise HttpError(HTTPStatus.NOT_FOUND)
    headers = {"Cache-Control": f"max-age={_YEAR_S}, immutable"}  # the URL includes a content hash
    return Response(HTTPStatus.OK, static_files()[name], _TYPES[name.rpartition(".")[2]], headers)


def _ticket_cookie(request: ConsoleRequest, ticket: str) -> dict[str, str]:
    is_secure = request.http.headers.get("Origin", request.http.base_url).startswith("https:")
    return set_cookie(
        request.console.tickets.cookie_name, ticket, base_path=request.config.base_path, is_secure=is_secure
    )


def _redirect_back(request: ConsoleRequest, cookie: dict[str, str]) -> Response:
    """Redirect back to the page that submitted the form, provided that it belongs to the console."""
    back = request.form.get("back", "")
    is_ours = (
        back.startswith(request.url())
        and back[1:2] not in ("/", "\\")
        and back.isascii()
        and back.isprintable()
    )
    return request.redirect(back if is_ours else request.url(), headers=cookie)


PAGES: Final = [
    Page("POST", "/login", log_in, is_public=True),
    Page("POST", "/logout", log_out, is_public=True),
    Page("POST", "/preferences", set_preference, is_public=True),
    Page("GET", "/shared/search", open_shared_link, is_public=True),
    Page("GET", "/shared/topics/{topic}/messages", open_shared_link, is_public=True),
    Page("GET", "/static/{name}", get_static, is_public=True),
]

"""Runs an HTTP service. Every request passes through the same stages.

Host and Origin -> route -> authentication -> body -> handler
"""

import asyncio
import logging
from collections.abc import AsyncIterator, Sequence
from contextlib import AsyncExitStack, ExitStack, asynccontextmanager
from functools import partial
from http import HTTPStatus
from traceback import format_tb

from aiohttp import web

from ottla.web import browsers
from ottla.web.acceptor import Acceptor
from ottla.web.audit import handle_audited
from ottla.web.connections import BoundedServer
from ottla.web.errors import HttpError
from ottla.web.handshake_log import HandshakeLog
from ottla.web.handshakes import Handshakes
from ottla.web.listeners import Listener, bind
from ottla.web.messages import Request, Response, error_response
from ottla.web.proxies import client_address
from ottla.web.routes import Route, find_route
from ottla.web.service import Service
from ottla.web.sessions import Sessions
from ottla.web.users import ANYONE, Credentials, User, read_credentials

_log = logging.getLogger("ottla.web")


@asynccontextmanager
async def serve_http(service: Service, routes: Sequence[Route]) -> AsyncIterator[list[Listener]]:
    """Start listening, and yield the listeners with their actual ports. Raises ConfigException."""
    async with AsyncExitStack() as stack:
        sockets = stack.enter_context(ExitStack())
        sessions = (
            Sessions(service.authenticator)
            if service.authenticator and service.limits_failed_authentications
            else None
        )
        if sessions is not None:
            stack.push_async_callback(sessions.aclose)

        listeners = []
        for listener in service.listeners:
            server = _Stages(service, listener, routes, sessions).server
            stack.push_async_callback(server.aclose)

            context = None
            if listener.scheme == "https":
                from ottla.web.tls import listener_context  # imports cryptography

                assert service.tls is not None, "the service checks its settings"
                context = service.tls_context or listener_context(service.tls)
            handshakes = Handshakes(server, context, HandshakeLog(service.name))
            stack.push_async_callback(handshakes.aclose)

            bound = service.sockets or await bind(listener, sockets)
            for sock in bound:
                stack.push_async_callback(Acceptor(sock, handshakes).aclose)
            listeners.append(listener._replace(port=bound[0].getsockname()[1]))

            if lacks := service.missing_protection(listener):
                _log.warning(
                    "%s at %s is open to other machines without %s.", service.name, listeners[-1].url, lacks
                )

        yield listeners


class _Stages:
    def __init__(
        self, service: Service, listener: Listener, routes: Sequence[Route], sessions: Sessions | None
    ) -> None:
        self._service = service
        self._listener = listener
        self._routes = routes
        self._sessions = sessions
        self.server = BoundedServer(
            self.respond, idle_s=service.idle_s, line_bytes_max=service.line_bytes_max
        )

    async def respond(self, request: web.BaseRequest) -> web.Response:
        headers = dict(browsers.HEADERS)
        try:
            async with asyncio.timeout(self._service.timeout_s):
                headers |= self._check_browser(request)
                is_preflight = request.method == "OPTIONS" and "Origin" in request.headers
                response = Response(HTTPStatus.NO_CONTENT) if is_preflight else await self._handle(request)
        except HttpError as error:
            response = self._refusal(request, error)
        except TimeoutError:
            response = self._refusal(
                request, HttpError(HTTPStatus.INTERNAL_SERVER_ERROR, "Request timed out")
            )
        except Exception as error:  # noqa: BLE001  # only this request fails
            # Log only the stack: the error message could quote a password or a record.
            frames = "".join(format_tb(error.__traceback__))
            _log.error("%s failed with %s at\n%s", self._service.name, type(error).__name__, frames)
            text = f"The request failed with {type(error).__name__}. See the service's log for details."
            response = self._refusal(request, HttpError(HTTPStatus.INTERNAL_SERVER_ERROR, text))

        headers |= {**response.headers, **({"Content-Type": response.content_type} if response.body else {})}
        return web.Response(status=response.status, body=response.body or None, headers=headers)

    def _refusal(self, request: web.BaseRequest, error: HttpError) -> Response:
        page = self._service.error_page
        return error_response(error) if page is None else page(error, request.headers, request.raw_path)

    def _check_browser(self, request: web.BaseRequest) -> dict[str, str]:
        service = self._service
        host = self._host(request)
        if (self._listener.is_local or service.checks_every_host) and not service.is_behind_proxy:
            browsers.check_host(host, service.host_names)
        browsers.check_initiator(request.method, request.headers, allows_navigation=service.allows_navigation)

        headers = browsers.check_origin(request.headers, host, service.allowed_origins)
        if headers and request.method not in ("OPTIONS", *service.allowed_methods):
            raise HttpError(HTTPStatus.FORBIDDEN, f"Cross-site {request.method} requests are not allowed.")
        return headers and {**headers, "Access-Control-Allow-Methods": ", ".join(service.allowed_methods)}

    async def _handle(self, request: web.BaseRequest) -> Response:
        base_path = self._service.base_path
        raw_path = request.rel_url.raw_path
        if not f"{raw_path}/".startswith(f"{base_path}/"):
            raise HttpError(HTTPStatus.NOT_FOUND)
        raw_path = raw_path.removeprefix(base_path)
        route, parts = find_route(self._routes, request.method, raw_path)

        credentials = Credentials() if route.is_public else self._credentials(request)
        forwarded_for = request.headers.getall("X-Forwarded-For", ())
        address = client_address(request.remote or "", forwarded_for, self._service.proxies)
        log_in = partial(self._user, address)
        user = ANYONE if route.is_public else await log_in(credentials)

        bytes_max = route.body_bytes_max or self._service.body_bytes_max
        return await handle_audited(
            route,
            Request(
                method=route.method,
                base_url=f"{self._listener.scheme}://{self._host(request)}{base_path}",
                raw_path=raw_path,
                parts=parts,
                parameters=list(request.query.items()),
                headers=request.headers,
                body=b"" if route.method == "GET" else await self._body(request, bytes_max),
                user=user,
                credentials=credentials,
                address=address,
                log_in=log_in,
            ),
        )

    def _host(self, request: web.BaseRequest) -> str:
        return request.headers.get("Host") or self._listener.url.partition("://")[2]

    def _credentials(self, request: web.BaseRequest) -> Credentials:
        if self._service.authenticator is None:
            return Credentials()
        if (find := self._service.browser_credentials) and (found := find(request.headers)):
            return found

        subject = ""
        tls = request.get_extra_info("ssl_object")
        if tls is not None and (certificate := tls.getpeercert(binary_form=True)):
            from ottla.net.tls.distinguished_name import subject_of

            subject = subject_of(certificate)
        return read_credentials(request.headers.get("Authorization", ""), subject)

    async def _user(self, address: str, credentials: Credentials) -> User:
        if self._service.authenticator is None:
            return ANYONE
        try:
            if self._sessions is None:
                return await self._service.authenticator.verify(credentials)
            return await self._sessions.user_of(credentials, address)
        except HttpError as error:
            is_wrong = error.status == HTTPStatus.UNAUTHORIZED and credentials.authorization
            if is_wrong and self._service.on_refused_credentials:
                await self._service.on_refused_credentials(credentials, address)
            raise

    async def _body(self, request: web.BaseRequest, bytes_max: int) -> bytes:
        if request.headers.get("Expect", "").lower() == "100-continue":
            await request.writer.write(b"HTTP/1.1 100 Continue\r\n\r\n")
        try:
            body = await self.server.read_body(request, bytes_max)
        except (web.RequestPayloadError, ConnectionError):
            raise HttpError(HTTPStatus.BAD_REQUEST, "The body is incomplete.") from None
        if body is None:
            text = f"The body is larger than {bytes_max} bytes. {self._service.size_advice}".rstrip()
            raise HttpError(HTTPStatus.REQUEST_ENTITY_TOO_LARGE, text)
        return body

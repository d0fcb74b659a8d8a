"""Runs a small service in a thread."""

import asyncio
from collections.abc import Iterator
from concurrent.futures import Future
from contextlib import contextmanager
from threading import Thread
from typing import Any

from ottla.protocol.authorization import Operation
from ottla.web.listeners import Listener
from ottla.web.messages import Request, Response, json_response
from ottla.web.routes import Route
from ottla.web.server import serve_http
from ottla.web.service import Service


async def _echo(request: Request) -> Response:
    return json_response(request.json() if request.body else request.parts)


async def _read(request: Request) -> Response:
    await request.user.require(Operation.READ, request.parts["topic"])
    return json_response("read")


async def _fail(request: Request) -> Response:
    raise KeyError(request.parts["key"])


async def _hang(_: Request) -> Response:
    return await asyncio.Future[Response]()


_ROUTES = [
    Route("GET", "/echo/{word}", _echo),
    Route("POST", "/echo", _echo),
    Route("GET", "/public", _echo, is_public=True),
    Route("GET", "/topics/{topic}", _read),
    Route("GET", "/fail/{key}", _fail),
    Route("GET", "/hang", _hang),
    Route("PUT", "/hang", _hang),
]


@contextmanager
def service_at(scheme: str = "http", host: str = "127.0.0.1", **settings: Any) -> Iterator[str]:
    """Yield the URL of the service."""
    service = Service(name="The service", listeners=[Listener(scheme, host, 0)], **settings)
    started, stop = Future[str](), Future[None]()

    async def serve() -> None:
        try:
            async with serve_http(service, _ROUTES) as listeners:
                started.set_result(listeners[0].url)
                await asyncio.wrap_future(stop)
        except ValueError as error:
            started.set_exception(error)

    thread = Thread(target=asyncio.run, args=(serve(),))
    thread.start()
    try:
        yield started.result(60)
    finally:
        stop.set_result(None)
        thread.join()

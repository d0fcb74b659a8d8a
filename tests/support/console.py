"""An in-process console, and a client that reads its pages without a browser."""

import asyncio
import html
import re
from collections.abc import Iterator, Mapping
from concurrent.futures import Future
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from typing import NamedTuple
from urllib.parse import urlencode, urlsplit

from ottla.console.config import ConsoleConfig
from ottla.console.service import running_console
from ottla.testing.loop_thread import LoopThread


class Shown(NamedTuple):
    status: int
    html: str
    headers: Mapping[str, str]

    @property
    def text(self) -> str:
        """The words of the page, with single spaces."""
        return " ".join(html.unescape(re.sub(r"<[^>]*>", " ", self.html.replace("<wbr>", ""))).split())

    @property
    def row_count(self) -> int:
        """The number of messages in the list."""
        return self.html.count('<tr class="row')


class Visitor:
    """Keeps cookies, and follows no redirect."""

    def __init__(self, url: str) -> None:
        self.url, self.cookies = url, dict[str, str]()

    def get(self, path: str, headers: Mapping[str, str] | None = None, /, **query: object) -> Shown:
        return self._request("GET", path + (f"?{urlencode(query)}" if query else ""), None, headers or {})

    def search(self, path: str, /, **query: object) -> Shown:
        """Open a message list and request every step, as its script does. Return all their HTML.

        The filters are the keyword arguments, and the fragment of `path`.
        """
        path, _, fragment = path.partition("#")
        filters = "&".join(filter(None, [fragment, urlencode(query)]))
        path = path.removesuffix("?filtered=yes")
        pages = [self._request("POST", path, filters, {}) if filters else self.get(path)]
        while cursor := re.search('data-cursor="([^"]*)" data-remaining="1"', pages[-1].html):
            pages.append(self._request("POST", path, f"{filters}&{urlencode({'cursor': cursor[1]})}", {}))
        return pages[-1]._replace(html="".join(page.html for page in pages))

    def post(self, path: str, headers: Mapping[str, str] | None = None, /, **form: object) -> Shown:
        return self._request("POST", path, urlencode(form), headers or {})

    def _request(self, method: str, path: str, body: str | None, headers: Mapping[str, str]) -> Shown:
        url, cookie = urlsplit(self.url), "; ".join(map("=".join, self.cookies.items()))
        with closing(HTTPConnection(url.netloc, timeout=60)) as connection:
            connection.request(
                method, url.path + path, body, {"Accept": "text/html", "Cookie": cookie, **headers}
            )
            with connection.getresponse() as response:
                if changed := response.headers.get("Set-Cookie"):
                    name, _, self.cookies[name] = changed.partition(";")[0].partition("=")
                return Shown(response.status, response.read().decode(), dict(response.headers))


@contextmanager
def console(bootstrap: str, keys: Mapping[str, str] | None = None) -> Iterator[Visitor]:
    """Run a console with these properties in a thread."""
    config = ConsoleConfig.of(
        {"listeners": "http://127.0.0.1:0", "kafka.bootstrap.servers": bootstrap, **(keys or {})}
    )
    ready, stop = Future[str](), Future[None]()

    async def serve() -> None:
        try:
            async with running_console(config) as url:
                ready.set_result(url)
                await asyncio.wrap_future(stop)
        except Exception as error:
            if not ready.done():
                ready.set_exception(error)
            raise

    with closing(LoopThread()) as loop:
        served = loop.submit(serve())
        try:
            yield Visitor(ready.result())
        finally:
            stop.set_result(None)
            served.result()

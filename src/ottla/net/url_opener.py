"""Blocking HTTP requests, for code that runs without an event loop."""

import ssl
from urllib.parse import urlsplit
from urllib.request import (
    HTTPRedirectHandler,
    HTTPSHandler,
    OpenerDirector,
    ProxyHandler,
    Request,
    build_opener,
)

from ottla.host.proxies import is_this_machine


class _NoRedirects(HTTPRedirectHandler):
    def redirect_request(self, *arguments: object) -> None:
        del arguments


class _ProxyForOtherMachines(ProxyHandler):
    def proxy_open(self, request: Request, proxy: str, scheme: str) -> object:
        if is_this_machine(urlsplit(request.full_url).hostname or ""):
            return None
        return super().proxy_open(request, proxy, scheme)


def url_opener(tls: ssl.SSLContext | None) -> OpenerDirector:
    """Return an opener that doesn't follow redirects, and bypasses the proxy for this machine.

    A redirect could send credentials to another host, or over an unencrypted connection.
    """
    return build_opener(_NoRedirects, _ProxyForOtherMachines, HTTPSHandler(context=tls))

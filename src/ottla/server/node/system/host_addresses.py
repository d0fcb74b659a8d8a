"""Resolves the host names that are used in connection limits and quotas."""

import logging
from collections.abc import Callable, Iterable, Mapping

from ottla.java.inet_address import format_java_address
from ottla.net.resolver import resolve
from ottla.server.runtime.loop.tasks import Tasks

_log = logging.getLogger("kafka.network.ConnectionQuotas")


class HostAddresses:
    """Resolves each host once, in the background, because a name server may be slow."""

    def __init__(self, tasks: Tasks, use: Callable[[Mapping[str, str]], None]) -> None:
        """`use` is called with the mapping from IP address to host name whenever that mapping changes."""
        self._tasks = tasks
        self._use = use
        self._by_host: dict[str, list[str]] = {}

    def follow(self, hosts: Iterable[str]) -> None:
        """Resolve any new names in `hosts`, and forget the ones that are no longer listed."""
        before = self._by_host
        self._by_host = {host: before.get(host, []) for host in sorted(hosts)}
        self._publish()

        for host in self._by_host:
            if host not in before:
                self._tasks.start(self._resolve(host))

    async def _resolve(self, host: str) -> None:
        try:
            addresses = [format_java_address(address) for address in await resolve(host)]
        except (OSError, ValueError) as error:
            _log.warning(
                "The limit for %s has no effect, because the host name could not be resolved. %s", host, error
            )
            self._by_host.pop(host, None)  # retry on the next change
            return

        if host in self._by_host:
            self._by_host[host] = addresses
            self._publish()

    def _publish(self) -> None:
        """Pass the address-to-host mapping to `use`, omitting addresses that have their own limit."""
        known = self._by_host
        self._use(
            {
                address: host
                for host, addresses in known.items()
                for address in addresses
                if address not in known
            }
        )

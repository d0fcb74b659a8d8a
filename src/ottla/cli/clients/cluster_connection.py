"""Connects a tool to a cluster, and runs the tool's coroutine."""

import asyncio
import socket
from collections.abc import Awaitable, Callable, Iterator, Mapping
from contextlib import contextmanager
from typing import TypeVar

from ottla.cli.clients.client_properties import ClientProperties
from ottla.cli.clients.log_line import log
from ottla.cli.java.exceptions import JavaException
from ottla.client.connecting.cluster import Address, Cluster
from ottla.client.connecting.notices import Notice, TopicErrors, Unreachable
from ottla.config.config_exception import ConfigException
from ottla.config.host_port import PORT_MAX, parse_host_port

Result = TypeVar("Result")
_SILENCE_S = 5
_CLIENT_LOGGER = "org.apache.kafka.clients.NetworkClient"


def with_admin(
    bootstrap: str,
    properties: Mapping[str, str],
    run_action: Callable[[Cluster], Awaitable[Result]],
    *,
    uses_controllers: bool = False,
) -> Result:
    """Call `run_action` with an admin client, and close the client afterwards."""
    parsed = ClientProperties({**properties})
    settings = parsed.settings("adminclient-1")
    try:
        addresses = resolve_bootstrap(bootstrap)
    except ConfigException as error:
        raise JavaException(
            "Failed to create new KafkaAdminClient", "org.apache.kafka.common.KafkaException"
        ) from error

    notify = notice_logger("AdminClient", settings.client_id)
    cluster = Cluster(addresses, settings, notify, uses_controllers=uses_controllers)
    return asyncio.run(_run_action(cluster, run_action))


async def _run_action(cluster: Cluster, run_action: Callable[[Cluster], Awaitable[Result]]) -> Result:
    try:
        with hint_if_no_metadata(cluster):
            return await run_action(cluster)
    finally:
        await cluster.close()


@contextmanager
def hint_if_no_metadata(cluster: Cluster) -> Iterator[None]:
    """Log a troubleshooting hint if no metadata arrives from the cluster within a few seconds.

    Kafka's tools stay silent for a minute in this case, which happens, for example, when the client uses the
    wrong `security.protocol`.
    """

    def advise() -> None:
        if not cluster.view.nodes:
            from ottla.ottla_command import ottla_command

            command = ottla_command("status", cluster.address.partition(",")[0], "--command-config", "FILE")
            text = f"No metadata from {cluster.address} for {_SILENCE_S} s. To find out why: {command}"
            log("WARN", text, _CLIENT_LOGGER)

    timer = asyncio.get_running_loop().call_later(_SILENCE_S, advise)
    try:
        yield
    finally:
        timer.cancel()


def notice_logger(kind: str, client_id: str) -> Callable[[Notice], None]:
    """Return a function that logs notices as Kafka's clients do. `kind` is a name such as `AdminClient`."""
    prefix = f"[{kind} clientId={client_id}]"
    logger = _CLIENT_LOGGER

    def log_notice(notice: Notice) -> None:
        match notice:
            case Unreachable(node):
                address = f"{node.host}/{_ip(node.host)}:{node.port}"
                log(
                    "WARN",
                    f"{prefix} Connection to node {node.id} ({address}) could not be established. "
                    "Node may not be available.",
                    logger,
                )
                if node.id < 0 and kind != "AdminClient":
                    name = f"{node.host}:{node.port} (id: {node.id} rack: null isFenced: false)"
                    log("WARN", f"{prefix} Bootstrap broker {name} disconnected", logger)
            case TopicErrors(errors) if kind != "AdminClient":
                listed = ", ".join(f"{topic}={error}" for topic, error in errors.items())
                log(
                    "WARN",
                    f"{prefix} The metadata response from the cluster reported a recoverable issue with "
                    f"correlation id 1 : {{{listed}}}",
                    logger,
                )

                invalid = [topic for topic, error in errors.items() if error == "INVALID_TOPIC_EXCEPTION"]
                if invalid:
                    text = f"{prefix} Metadata response reported invalid topics [{', '.join(invalid)}]"
                    log("ERROR", text, "org.apache.kafka.clients.Metadata")

    return log_notice


def parse_bootstrap(bootstrap: str) -> Iterator[tuple[str, Address]]:
    """Yield each entry in a bootstrap list with its address. Raises ConfigException for a bad entry."""
    for url in filter(None, map(str.strip, bootstrap.split(","))):
        address = parse_host_port(url)
        if address is None:
            raise ConfigException(f"Invalid url in bootstrap.servers: {url}")
        if address.port > PORT_MAX:
            raise ConfigException(f"Invalid port in bootstrap.servers: {url}")
        yield url, (address.host, address.port)


def resolve_bootstrap(bootstrap: str) -> list[Address]:
    """Return the addresses in a bootstrap list that can be resolved, and log a warning for the rest.

    Raises ConfigException if an entry is malformed, or if no address can be resolved.
    """
    addresses = []
    for url, (host, port) in parse_bootstrap(bootstrap):
        if _ip(host) is None:
            log(
                "WARN",
                f"Couldn't resolve server {url} from bootstrap.servers as DNS resolution failed for {host}",
                "org.apache.kafka.clients.ClientUtils",
            )
        else:
            addresses.append((host, port))

    if not addresses:
        raise ConfigException("No resolvable bootstrap urls given in bootstrap.servers")
    return addresses


def _ip(host: str) -> str | None:
    try:
        return socket.gethostbyname(host)
    except OSError:
        return None

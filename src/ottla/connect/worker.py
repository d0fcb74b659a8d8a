"""Runs a Connect worker, which consists of the herder, the REST API and the task processes."""

import asyncio
import logging
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

from ottla.config.config_exception import invalid
from ottla.config.key_rules import KeyRules, check_keys, prefixed
from ottla.config.settings import with_prefix
from ottla.connect.api.converter import Converter
from ottla.connect.api.errors import ConnectError
from ottla.connect.api.plugin import plugin_rules
from ottla.connect.config.plugins import UnknownPlugin
from ottla.connect.config.worker_config import WorkerConfig
from ottla.connect.core.config_state import TargetState
from ottla.connect.herder.catalog import Catalog
from ottla.connect.herder.herder import Herder
from ottla.connect.hosts.process_host import ProcessHost
from ottla.connect.rest.server import serve_rest_api
from ottla.connect.tasks.clients import check_worker_settings
from ottla.web.cluster_wait import serve_when_cluster_is_ready

Connectors = Sequence[tuple[Mapping[str, str], TargetState | None]]
"""The connectors to create at startup, as pairs of properties and initial state."""
_log = logging.getLogger("ottla.connect")


async def run_worker(
    config: WorkerConfig, connectors: Connectors, stop: asyncio.Event, on_ready: Callable[[str], None]
) -> None:
    """Run a worker until `stop` is set, calling `on_ready` with the REST API's URL once it is up.

    Raises ConfigException, ConnectError or KafkaError if the worker can't start.
    """
    work = asyncio.create_task(serve_when_cluster_is_ready(lambda: _serve(config, connectors, on_ready)))
    stopping = asyncio.create_task(stop.wait())
    await asyncio.wait([work, stopping], return_when=asyncio.FIRST_COMPLETED)

    stopping.cancel()
    if work.cancel():
        _log.info("Kafka Connect stopping")

    await asyncio.wait([work])
    if not work.cancelled():
        work.result()
    _log.info("Kafka Connect stopped")


async def _serve(config: WorkerConfig, connectors: Connectors, on_ready: Callable[[str], None]) -> None:
    check_worker_settings(config)
    for directory in config.plugin_path:
        if not await asyncio.to_thread(Path(directory).exists):
            raise invalid("plugin.path", directory, "There is no such directory")

    herder = Herder(config, ProcessHost(config))
    rules = config.key_rules() | await _converter_rules(config, herder.state.plugins)
    check_keys(config.title, config.properties, rules)

    async with serve_rest_api(herder) as url, herder.running(url):
        for properties, target in connectors:
            await herder.put_connector(properties["name"], properties, may_replace=True, target=target)

        await herder.state.changes.until(lambda: herder.state.plan or herder.failure.done())
        if not herder.failure.done():
            _log.info("Kafka Connect started")
            on_ready(url)
        raise await asyncio.shield(herder.failure)


async def _converter_rules(config: WorkerConfig, plugins: Catalog) -> KeyRules:
    """Return the rules for checking the worker's converter settings. Raises ConfigException."""
    rules: KeyRules = {}
    for kind in ("key", "value", "header"):
        name = getattr(config, f"{kind}_converter")
        try:
            await plugins.learn(name)
            prefix = f"{kind}.converter."
            settings = with_prefix(config.properties, prefix)
            rules |= prefixed(plugin_rules(plugins.find(Converter, name), settings), prefix)
        except (ConnectError, UnknownPlugin) as error:
            raise invalid(f"{kind}.converter", name, str(error)) from None
    return rules

"""Schema registries for tests."""

import asyncio
from collections.abc import Iterator
from concurrent.futures import Future
from contextlib import contextmanager

from ottla.extras import check_server_is_installed
from ottla.registry.config import RegistryConfig
from ottla.registry.service import running_registry
from ottla.testing.kafka import Kafka


@contextmanager
def schema_registry(kafka: Kafka, topic: str | None = None) -> Iterator[str]:
    """Run a registry in this process, and yield its URL.

    The schemas are stored in `topic`. If you omit `topic`, the registry starts out empty.

    Example:
        ```python
        with broker() as kafka, schema_registry(kafka) as url:
            vitals = Topic("vitals", value=JsonSchema(SchemaRegistry(url), Vital))
        ```
    """
    check_server_is_installed()
    keys = {
        "listeners": "http://127.0.0.1:0",
        "kafkastore.bootstrap.servers": kafka.bootstrap,
        "kafkastore.topic": topic or kafka.topic(cleanup_policy="compact"),
    }
    ready = Future[str]()

    async def serve() -> None:
        try:
            async with running_registry(RegistryConfig.of(keys)) as url:
                ready.set_result(url)
                await asyncio.Event().wait()
        except Exception as error:
            if ready.done():
                raise
            ready.set_exception(error)

    with kafka.running(serve()):
        yield ready.result()

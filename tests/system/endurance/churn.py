"""One round of load: a topic, clients, groups, a transaction, connectors and a schema, all with new names."""

import asyncio
import json
import shutil
from dataclasses import dataclass
from typing import Any, Literal
from urllib.request import Request, urlopen

from ottla.client import Admin, Consumer, Producer, ShareConsumer, TopicPartition
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.streams import App, Topic
from tests.system.connect.worker_process import WorkerProcess, lines_of

LASTING = "lasting"
"""A topic that is never deleted, so the offsets and producer ids that refer to it have to expire."""
_ROUND_TIMEOUT_S = 120


@dataclass
class Churn:
    """The services of a run, and two clients that last as long."""

    bootstrap: str
    worker: WorkerProcess
    registry_url: str
    admin: Admin
    producer: Producer

    async def run_round(self, name: str) -> None:
        """Create, use and remove one of everything. Whatever Kafka expires by itself is left behind."""
        async with asyncio.timeout(_ROUND_TIMEOUT_S):
            await self.admin.create_topic(name, 2, 3)
            await self.producer.send(name, b"value", key=b"key")
            await asyncio.gather(
                self._consume(name, "classic"),
                self._consume(name, "consumer"),
                self._share(name),
                self._stream(name),
                asyncio.to_thread(self._connect, name),
                asyncio.to_thread(self._register, name),
            )
            await self.admin.delete_topics([name, f"{name}-streams-counts-changelog"])

    def _client(self, name: str) -> dict[str, Any]:
        return {"bootstrap_servers": self.bootstrap, "client_id": name}

    async def _consume(self, topic: str, protocol: Literal["classic", "consumer"]) -> None:
        """Commit in a transaction, and disappear without leaving the group."""
        name = f"{topic}-{protocol}"
        consumer = Consumer(
            [topic, LASTING], group_id=name, group_protocol=protocol, auto_offset_reset="earliest",
            **self._client(name),
        )  # fmt: skip
        async with consumer, Producer(transactional_id=name, **self._client(name)) as producer:
            await anext(aiter(consumer))
            async with producer.transaction():
                await producer.send(LASTING, b"value")
                await producer.send_offsets(consumer.group_metadata, {TopicPartition(LASTING, 0): 0})
            await consumer.close(leave=False)

    async def _share(self, topic: str) -> None:
        """Read with a share group, and delete it, because share groups never expire."""
        name = f"{topic}-share"
        group = ConfigResource(ConfigResourceType.GROUP, name)
        await self.admin.alter_configs(group, {"share.auto.offset.reset": "earliest"})
        async with ShareConsumer(topic, group_id=name, **self._client(name)) as consumer:
            while not await consumer.poll(timeout_ms=500):
                await self.producer.send(topic, b"value", key=b"key")
        await self.admin.delete_group(name)
        await self.admin.alter_configs(group, deleted=["share.auto.offset.reset"])

    async def _stream(self, topic: str) -> None:
        name, counted = f"{topic}-streams", asyncio.Event()
        state = self.worker.directory / name
        app = App(name, state_dir=str(state), **self._client(name))
        counts = app.stream(Topic(topic, key=str, value=str)).group_by_key().count(name="counts")
        counts.to_stream().foreach(lambda *_: counted.set())
        async with app:
            await counted.wait()
        shutil.rmtree(state)

    def _connect(self, topic: str) -> None:
        """Run a source and a sink. The source's offsets are reset, because Connect never expires them."""
        worker, file = self.worker, self.worker.directory / f"{topic}.txt"
        source, sink = f"{topic}-source", f"{topic}-sink"
        worker.put(source, "GeneratorSource", topic=topic, key_field="bed", records_max=1)
        worker.put(sink, "FileStreamSink", topics=topic, file=file)
        worker.expect(lambda: any("bed" in line for line in lines_of(file)))
        for method, path in (
            ("PUT", f"{source}/stop"),
            ("DELETE", f"{source}/offsets"),
            ("DELETE", source),
            ("DELETE", sink),
        ):
            self._change_connector(method, path)
        file.unlink()

    def _change_connector(self, method: str, path: str) -> None:
        self.worker.expect(lambda: 200 <= self.worker.request(method, f"/connectors/{path}")[0] < 300)

    def _register(self, subject: str) -> None:
        schema = json.dumps({"type": "record", "name": subject.replace("-", "_"), "fields": []})
        for method, path, body in (
            ("POST", "/versions", json.dumps({"schema": schema}).encode()),
            ("DELETE", "", None),
            ("DELETE", "?permanent=true", None),
        ):
            url = f"{self.registry_url}/subjects/{subject}{path}"
            urlopen(
                Request(url, body, {"Content-Type": "application/json"}, method=method), timeout=60
            ).close()

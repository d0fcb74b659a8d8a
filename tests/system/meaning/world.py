"""The real systems around the matrix."""

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from itertools import count
from pathlib import Path

from ottla.client.blocking import Producer
from ottla.testing import broker, schema_registry
from tests.connect.connectors.http.peers import WebServer
from tests.support.postgres import postgres_server
from tests.system.connectors.mosquitto import Device, Mosquitto


class World:
    def __init__(self, directory: Path, stack: ExitStack) -> None:
        self._directory, self._numbers = directory, count()
        self.kafka = stack.enter_context(broker())
        self.registry_url = stack.enter_context(schema_registry(self.kafka))
        self.producer = stack.enter_context(Producer(bootstrap_servers=self.kafka.bootstrap))
        self.postgres = stack.enter_context(postgres_server())
        self.reports = self.postgres.database()
        self.mosquitto = stack.enter_context(Mosquitto(directory, "log_type subscribe"))
        self.display = stack.enter_context(Device(self.mosquitto.port))
        self.display.subscribe("display/#")
        self.web_server = stack.enter_context(WebServer())
        self._fed = {}

    def run_once(self, feed):
        """Return a feed's record. Each source runs only once, because that takes a second."""
        if feed not in self._fed:
            self._fed[feed] = feed.run(self)
        return self._fed[feed]

    @contextmanager
    def forgetting_records(self) -> Iterator[None]:
        earlier, self._fed = self._fed, {}
        try:
            yield
        finally:
            self._fed = earlier

    def new_name(self) -> str:
        return f"cell{next(self._numbers)}"

    def new_directory(self) -> Path:
        (directory := self._directory / self.new_name()).mkdir()
        return directory

    def converter_settings(self, converter: str) -> dict[str, str]:
        settings = {
            "default": {},
            "JSON with schemas": {"": "JsonConverter"},
            "Avro": {"": "AvroConverter", ".schema.registry.url": self.registry_url},
        }[converter]
        return {f"{part}.converter{key}": text for part in ("key", "value") for key, text in settings.items()}


@contextmanager
def running_world(directory: Path) -> Iterator[World]:
    with ExitStack() as stack:
        yield World(directory, stack)

"""A Mosquitto server in a separate process, and a device that talks to it."""

import getpass
import queue
import shutil
import socket
import subprocess
import threading
from collections.abc import Iterable
from pathlib import Path
from typing import Any, Self

from paho.mqtt.client import Client, MQTTMessage, MQTTv5
from paho.mqtt.enums import CallbackAPIVersion

from tests.support.oracle.ports import free_ports
from tests.support.waiting import wait_until

_TIMEOUT_S = 120


class Mosquitto:
    """`port` needs no login. `lines` continue its configuration."""

    def __init__(self, directory: Path, *lines: str) -> None:
        (self.port,) = free_ports(1)
        self.uri = f"tcp://127.0.0.1:{self.port}"
        self._file, self._output = directory / f"{self.port}.conf", directory / f"{self.port}.out"
        own = (
            f"user {getpass.getuser()}",
            "per_listener_settings true",
            "max_queued_messages 0",
            "set_tcp_nodelay true",
            f"persistence_location {directory}/",
            f"listener {self.port} 127.0.0.1",
            "allow_anonymous true",
        )
        self._file.write_text("".join(f"{line}\n" for line in (*own, *lines)))

    def start(self) -> None:
        program = shutil.which("mosquitto") or "/usr/sbin/mosquitto"
        with self._output.open("ab") as output:
            self.process = subprocess.Popen([program, "-c", self._file], stdout=output, stderr=output)
        wait_until(self._accepts, details=lambda: self.log, timeout_s=20)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    @property
    def log(self) -> str:
        return self._output.read_text()

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *error: object) -> None:
        self.kill()

    def _accepts(self) -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0


class Device:
    """A client that reconnects. With a `session`, it has MQTT 3.1.1 and a persistent session."""

    def __init__(self, port: int, session: str = "") -> None:
        options: dict[str, Any] = {"clean_session": False} if session else {"protocol": MQTTv5}
        self.client = Client(CallbackAPIVersion.VERSION2, session, **options)
        self.messages: queue.Queue[MQTTMessage] = queue.Queue()
        self.client.on_message = lambda _client, _data, message: self.messages.put(message)
        self._acknowledged = threading.Semaphore(0)
        self.client.on_publish = lambda *_: self._acknowledged.release()
        self.client.reconnect_delay_set(1, 1)
        self.client.connect("127.0.0.1", port)
        self.client.loop_start()
        wait_until(self.client.is_connected, interval_s=0.002)

    def publish(self, topic: str, payloads: Iterable[bytes], qos: int = 1, **options: Any) -> None:
        """Return when the server has all messages, also after an outage."""
        for _ in [self.client.publish(topic, each, qos, **options) for each in payloads]:
            assert self._acknowledged.acquire(timeout=_TIMEOUT_S)

    def subscribe(self, topics: str) -> None:
        confirmed = threading.Event()
        self.client.on_subscribe = lambda *_: confirmed.set()
        self.client.subscribe(topics, 1)
        assert confirmed.wait(_TIMEOUT_S)

    def receive(self, count: int) -> list[tuple[str, bytes]]:
        messages = [self.messages.get(timeout=_TIMEOUT_S) for _ in range(count)]
        return [(each.topic, bytes(each.payload)) for each in messages]

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        self.client.disconnect()
        self.client.loop_stop()

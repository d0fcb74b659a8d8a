"""The programs that make up the hospital, and the order in which they start and stop."""

import asyncio
import json
import shutil
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Final

from hospital.demo.backups import Backups
from hospital.demo.nodes import CLUSTER_ID, node_properties
from hospital.demo.ports import NODES_MAX, Ports
from hospital.demo.processes import Processes, Program
from hospital.demo.security import Security
from ottla.client import Admin, KafkaError

_CLUSTER: Final = Path(__file__).parent.parent / "cluster"
_CONNECTORS: Final = Path(__file__).parent.parent / "connectors"
_START_TIMEOUT_S: Final = 180
_REGISTRY_LOGIN: Final = {"basic.auth.credentials.source": "SASL_INHERIT"}


class StartFailed(Exception):
    """The hospital failed to start. The message explains why, or names the log to read."""


class Deployment:
    def __init__(
        self, directory: Path, ports: Ports, *, is_secure: bool, other_cluster: str | None, seed: int
    ) -> None:
        """Set up the deployment.

        To use an external cluster instead of local nodes, pass its bootstrap servers as `other_cluster`.
        """
        self.directory = directory
        self.ports = ports
        self.processes = Processes(directory)
        self.backups = Backups(self.processes)
        self.client_file = directory / "client.properties"
        """A file with the addresses and the administrator's credentials, for use as
        `OTTLA_COMMAND_CONFIG`."""
        self.lost_cluster = directory / "lost-cluster.txt"
        """A marker file that names a lost cluster. While it exists, `start` wipes every node and promotes
        that cluster's standby."""

        self.security = Security(directory / "secrets") if is_secure else None
        self.bootstrap = other_cluster or ",".join(ports.address(f"clients-{node}") for node in (1, 2, 3))
        local_nodes = [
            node for node in range(1, NODES_MAX + 1) if node <= 3 or (directory / f"node-{node}").exists()
        ]
        self.nodes = [] if other_cluster else local_nodes
        own_cluster = "--secure" if is_secure else "neither --secure nor --bootstrap-server"
        self.cluster_option = f"--bootstrap-server {other_cluster}" if other_cluster else own_cluster

        self._seed = seed
        self._tier = directory / "tier"
        """Tiered storage for the vital signs history. A real hospital would use S3."""

    @property
    def cluster_id(self) -> str:
        """The id of the hospital's own cluster, which changes with every restore."""
        file = self.directory / "node-1/data/meta.properties"
        return file.read_text().partition("cluster.id=")[2].split()[0] if file.exists() else CLUSTER_ID

    def services(self) -> dict[str, Program]:
        """Return the program for each service.

        Add new services here, and their ACLs to cluster/users.yaml.
        """
        links = {f"{name.upper()}_URL": self.ports.url(name) for name in ("admissions", "console", "panel")}
        return {
            "admissions": self.service(
                "admissions",
                *self._web("admissions", "hospital.services.admissions"),
                BOARD_PORT=str(self.ports["board"]),
            ),
            "monitoring": self.service(
                "monitoring", "hospital.services.monitoring", "run", OTTLA_STATE_DIR="state"
            ),
            "laboratory": self.service("laboratory", "hospital.services.laboratory"),
            "pharmacy-1": self.service("pharmacy", "hospital.services.pharmacy", "pharmacy-1"),
            "billing": self.service("billing", "hospital.services.billing"),
            "board": self.service("board", *self._web("board", "hospital.services.board.app"), **links),
        }

    def service(self, user: str, *arguments: str, **variables: str) -> Program:
        kafka = {f"KAFKA_{key.upper().replace('.', '_')}": value for key, value in self.client(user).items()}
        return Program(arguments, {**kafka, "SCHEMA_REGISTRY_URL": self.ports.url("registry"), **variables})

    def client(self, user: str) -> dict[str, str]:
        """Return the Kafka client properties for `user`."""
        return {"bootstrap.servers": self.bootstrap, **(self.security.login(user) if self.security else {})}

    async def start(self, report: Callable[[str], None]) -> None:
        """Start every program that isn't already running. Raises StartFailed."""
        report("Kafka")
        if self.security:
            await self.security.prepare(self.processes)
        self.processes.start("mqtt", Program(["hospital.demo.mqtt_broker", str(self.ports["mqtt"])]))
        if self.lost_cluster.exists():
            await self._promote_standbys()
            self.lost_cluster.unlink()
        await asyncio.gather(*map(self.start_node, self.nodes))
        await self.wait_for("node-1", self._has_all_brokers)
        if self.cluster_id != CLUSTER_ID:
            await self.hand_over()
        await self.wait_for("setup", self._apply_files)
        self._write_client_file()

        report("the registry and Connect")
        for name, program in self._platform().items():
            self.processes.start(name, program)
        await self.wait_for("registry", partial(asyncio.to_thread, self.ports.is_open, "registry"))

        report("the services")
        for name, program in (self.services() | {"world": self._world()}).items():
            self.processes.start(name, program)
        for name in ("admissions", "connect"):
            await self.wait_for(name, partial(asyncio.to_thread, self.ports.is_open, name))

        report("the connectors")
        apply = [
            "ottla",
            "connect",
            "apply",
            str(_CONNECTORS),
            "--yes",
            f"--connect={self.ports.url('connect')}",
        ]
        await self.wait_for(
            "setup", lambda: self.processes.run("setup", Program([*apply, *self._login("admin")]))
        )

        if self.nodes:  # start last, so that every restore point includes the outbox's schemas
            await self._start_backup()

    async def stop(self) -> None:
        """Stop everything, clients first, so that they can still reach the brokers as they shut down."""
        nodes = [f"node-{node}" for node in self.nodes]
        last = [*nodes, "registry", "mqtt"]
        await self.processes.stop(*(name for name in self.processes.programs if name not in last))
        await self.processes.stop("registry", "mqtt", *nodes[3:])
        await self.processes.stop(*nodes)

    async def start_node(self, node: int) -> None:
        name = f"node-{node}"
        file = self._node_config(node)
        if not (self.directory / name / "data/meta.properties").exists():
            formatting = ["ottla", "storage", "format", "--cluster-id", self.cluster_id, "--config", file]
            await self.processes.run(
                name, Program(formatting + (self.security.format_arguments() if self.security else []))
            )
        self.processes.start(name, Program(["ottla", "start", file]))

    async def hand_over(self, *options: str) -> None:
        """Make a restored cluster the owner of its tiered storage. This is safe to repeat."""
        connection = [f"--bootstrap-server={self.bootstrap}", *self._login("admin")]
        await self.wait_for("setup", partial(self.backups.hand_over, self._tier, *connection, *options))

    async def rebalance(self) -> bool:
        """Spread the partitions evenly over the brokers.

        Return False if a broker isn't up yet, so that the caller can retry.
        """
        with suppress(KafkaError):
            async with Admin(properties=self.client("admin")) as admin:
                brokers = (await admin.describe_cluster()).nodes
            is_listening = await asyncio.to_thread(self.ports.is_open, f"clients-{self.nodes[-1]}")
            if is_listening and len(brokers) == len(self.nodes):
                command = ["ottla", "rebalance", self.bootstrap, "--yes", *self._login("admin")]
                return await self.processes.run("rebalance", Program(command))
        return False

    async def wait_for(self, name: str, is_ready: Callable[[], Awaitable[bool]]) -> None:
        try:
            async with asyncio.timeout(_START_TIMEOUT_S):
                while not await is_ready():
                    await asyncio.sleep(0.1)
        except TimeoutError:
            raise StartFailed(
                f"The hospital did not start within {_START_TIMEOUT_S} s. See {self.processes.log(name)}."
            ) from None

    def _node_config(self, node: int) -> str:
        security = self.security.node_properties() if self.security else {}
        return self._write(f"node-{node}", node_properties(node, self.ports, self._tier) | security)

    async def _start_backup(self) -> None:
        connection = [f"--bootstrap-server={self.bootstrap}", *self._login("admin")]
        if self.security:  # only the controllers store user credentials
            file = self._write("controller-client", self.security.controller_login())
            connection.append(f"--controller-config={file}")
        await self.backups.follow(self.cluster_id, self._node_config(1), connection)
        await self.wait_for("backup", partial(self.backups.exists, self.cluster_id))
        await self.start_standbys()

    async def start_standbys(self) -> None:
        """Start or restart the standbys. Each must know all the brokers, which determine its partitions."""
        await self.processes.stop(*(f"standby-{node}" for node in self.nodes))
        store = f"--override=ottla.remote.log.storage.url={self.backups.mirror}"
        for node in self.nodes:
            standby = self.backups.standby("run", self.cluster_id, self._node_config(node), self.nodes, store)
            self.processes.start(f"standby-{node}", standby)

    async def _promote_standbys(self) -> None:
        lost_id = self.lost_cluster.read_text()
        if (point := await self.backups.latest_point(lost_id)) is None:
            raise StartFailed(f"The backup can't be read. See {self.processes.log('restore-points')}.")

        if self.backups.mirror.exists():  # the store was lost with the site, so the mirror replaces it
            with suppress(FileNotFoundError):
                shutil.rmtree(self._tier)
            self.backups.mirror.rename(self._tier)

        await asyncio.gather(*(self._promote_standby(node, lost_id, point) for node in self.nodes))

    async def _promote_standby(self, node: int, lost_id: str, point: str) -> None:
        name = f"node-{node}"
        with suppress(FileNotFoundError):
            shutil.rmtree(self.directory / name / "data")
        with suppress(FileNotFoundError):  # move the standby's data into the node, so that no address changes
            (self.directory / f"standby-{node}/data").rename(self.directory / name / "data")

        promotion = self.backups.standby(
            "promote", lost_id, self._node_config(node), self.nodes, f"--at={point}"
        )
        if not await self.processes.run(name, promotion):
            raise StartFailed(f"The restore has failed. See {self.processes.log(name)}.")

    async def _count_brokers(self) -> int:
        with suppress(KafkaError):
            async with Admin(properties=self.client("admin")) as admin:
                return len((await admin.describe_cluster()).nodes)
        return 0

    async def _has_all_brokers(self) -> bool:
        return await self._count_brokers() >= max(1, len(self.nodes))

    async def _apply_files(self) -> bool:
        variables = {"REPLICAS": str(min(3, len(self.nodes) or await self._count_brokers()))}
        # An external cluster may not have tiered storage.
        variables["TIERED"] = "true" if self.nodes else "false"
        files = _CLUSTER if self.security else _CLUSTER / "topics.yaml"
        if self.security:
            variables |= self.security.password_variables(_CLUSTER / "users.yaml")

        command = ["ottla", "apply", str(files), f"--bootstrap-server={self.bootstrap}", "--yes"]
        return await self.processes.run("setup", Program([*command, *self._login("admin")], variables))

    def _platform(self) -> dict[str, Program]:
        def ottla(*command: str, user: str) -> list[str]:
            address = [f"--bootstrap-server={self.bootstrap}", f"--port={self.ports[command[0]]}"]
            return ["ottla", *command, *address, *self._login(user)]

        worker = [
            "--override=exactly.once.source.support=enabled",
            "--override=scheduled.rebalance.max.delay.ms=0",
            "--override=config.providers=env",
            "--override=config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider",
            "--override=config.providers.env.param.allowlist.pattern=(ADMISSIONS|MQTT|ANALYSER|RESULTS)_.*",
        ]

        for_connectors = {
            "ADMISSIONS_DATABASE": "jdbc:sqlite:../admissions/admissions.db",
            "MQTT_ADDRESS": self.ports.address("mqtt"),
            **{f"{name}_HOST": "localhost" for name in ("ANALYSER", "RESULTS")},
            **{f"{name}_PORT": str(self.ports[name.lower()]) for name in ("ANALYSER", "RESULTS")},
        }

        console = [f"--{name}={self.ports.url(name)}" for name in ("registry", "connect")]
        return {
            "registry": Program(ottla("registry", user="registry")),
            "connect": Program(
                [
                    *ottla("connect", "start", user="connect"),
                    *worker,
                    "--override=allowed.paths=../admissions",
                ],
                for_connectors,
            ),
            "console": Program([*ottla("console", user="admin"), *console]),
        }

    def _world(self) -> Program:
        addresses = {
            f"{name.upper()}_ADDRESS": self.ports.address(name) for name in ("mqtt", "analyser", "results")
        }
        return Program(
            ["hospital.world"],
            {"ADMISSIONS_URL": self.ports.url("admissions"), "SEED": str(self._seed), **addresses},
        )

    def _web(self, name: str, module: str) -> list[str]:
        return ["uvicorn", f"{module}:app", f"--port={self.ports[name]}", "--no-access-log", "--ws=none"]

    def _login(self, user: str) -> list[str]:
        if not self.security:
            return []
        return [f"--command-config={self._write(user, self.security.login(user) | _REGISTRY_LOGIN)}"]

    def _write_client_file(self) -> None:
        urls = {"schema.registry.url": self.ports.url("registry"), "connect.url": self.ports.url("connect")}
        login = _REGISTRY_LOGIN if self.security else {}
        self._write(self.client_file.stem, self.client("admin") | urls | login)

    def _write(self, name: str, properties: Mapping[str, str]) -> str:
        path = self.directory / f"{name}.properties"
        path.touch(mode=0o600)  # it may contain a password
        # Kafka reads these files as Latin-1, and understands the same escapes as JSON.
        path.write_text("".join(f"{key}={json.dumps(value)[1:-1]}\n" for key, value in properties.items()))
        return str(path)

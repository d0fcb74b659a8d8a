"""The backup, its mirror and the standby. A real hospital would keep these at a second site."""

import json
import shutil
from collections.abc import Sequence
from pathlib import Path

from hospital.demo.processes import Processes, Program


class Backups:
    """Manages one backup per cluster id, because a restored cluster counts as a new cluster."""

    def __init__(self, processes: Processes) -> None:
        self._processes = processes
        self._directory = processes.directory / "backup"
        self._key = processes.directory / "backup.key"
        self.mirror = processes.directory / "mirror"
        """The directory that mirrors the vital signs in tiered storage."""

    async def follow(self, cluster_id: str, broker_file: str, connection: Sequence[str]) -> None:
        """Start a continuous backup.

        The backup keeps only one day of history, because the outbox retains events for only one day.
        """
        if not self._key.exists():
            await self._processes.run("setup", Program(["ottla", "backup", "key", str(self._key)]))

        command = ["ottla", "backup", "run", *self._access(cluster_id), "--follow", "--keep=1d"]
        # The demo's tier isn't encrypted, and its mirror is on the same disk.
        history = [f"--tier={broker_file}", f"--mirror={self.mirror}", "--allow-unencrypted-mirror"]
        self._processes.start("backup", Program([*command, *history, *connection]))

    async def verify(self, cluster_id: str) -> bool:
        """Return whether the backup and its mirror are intact and contain a restore point."""
        command = ["ottla", "backup", "verify", *self._access(cluster_id), f"--mirror={self.mirror}"]
        return await self._processes.run("backup", Program(command))

    async def exists(self, cluster_id: str) -> bool:
        return (self._directory / cluster_id / "backup.json").exists()

    async def latest_point(self, cluster_id: str) -> str | None:
        """Return the time of the latest restore point, or None if the backup can't be read."""
        output = self._processes.log("restore-points")
        output.unlink(missing_ok=True)
        listing = Program(["ottla", "backup", "list", *self._access(cluster_id), "--json"])
        if not await self._processes.run("restore-points", listing):
            return None
        return str(json.loads(output.read_text())["restorePoints"][0]["time"])

    async def hand_over(self, store: Path, *options: str) -> bool:
        """Let the restored cluster modify its store (the former mirror). Return True on success."""
        command = ["ottla", "backup", "hand-over", f"--mirror={store}", "--yes", *options]
        return await self._processes.run("setup", Program(command))

    def standby(
        self, action: str, cluster_id: str, config_file: str, brokers: Sequence[int], *options: str
    ) -> Program:
        """Return the program that runs or promotes a node's standby."""
        node = [f"--config={config_file}", f"--brokers={','.join(map(str, brokers))}"]
        return Program(["ottla", "standby", action, *self._access(cluster_id), *node, *options])

    def delete_all_but(self, cluster_id: str) -> None:
        """Delete the backups of lost clusters, which would otherwise keep erased names forever."""
        for backup in self._directory.iterdir():
            if backup.name != cluster_id:
                shutil.rmtree(backup)

    def _access(self, cluster_id: str) -> list[str]:
        return [str(self._directory / cluster_id), f"--key-file={self._key}"]

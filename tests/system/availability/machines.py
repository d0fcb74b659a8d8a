"""Machines built from Linux namespaces, with a network that can drop packets and disks that can hang.

They require root. The namespaces are anonymous and contain all the mounts, so the kernel removes the links,
mounts and loop devices when the last process exits, even if the test is killed.
"""

import ctypes
import os
import shutil
import subprocess
import sys
from collections.abc import Iterable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from tempfile import TemporaryFile

from tests.system.availability import disk_server

_DISK_BYTES = 320 * 2**20
"""XFS needs 300 MB. On ext4, a hanging disk also blocks the event loop, which looks like a power loss."""
FREE_BYTES = 64 * 2**20
"""The room on a new disk. A file occupies the rest, so that producers fill the disk quickly."""
TOOLS = ("ip", "nft", "mkfs.xfs", "nsenter", "setpriv", "unshare")
DIES_WITH_PARENT = ("setpriv", "--pdeathsig", "KILL")
_CLONE_NEWNET = 0x40000000


def why_impossible() -> str | None:
    """Return why this process can't create machines, or None."""
    if os.geteuid() != 0 or not all(Path("/dev", name).exists() for name in ("fuse", "loop-control")):
        return "failing networks and disks need root, FUSE and loop devices"
    return next((f"{tool} is not installed" for tool in TOOLS if shutil.which(tool) is None), None)


@contextmanager
def as_router() -> Iterator[None]:
    """Move this thread, and the processes that it starts, to a new network in which it forwards packets."""
    with Path("/proc/thread-self/ns/net").open("rb") as previous:
        _call_libc("unshare", _CLONE_NEWNET)
        try:
            Path("/proc/sys/net/ipv4/ip_forward").write_text("1")
            yield
        finally:
            _call_libc("setns", previous.fileno(), _CLONE_NEWNET)


class Machine:
    """Network and mount namespaces, with a link to the router. Create it in `as_router`."""

    def __init__(self, number: int) -> None:
        self.address = f"10.0.{number}.2"
        self._disk: subprocess.Popen[str] | None = None
        self._holder = subprocess.Popen(
            ["unshare", "--net", "--mount", "sh", "-c", "echo; exec cat"],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
        )
        """Keeps the namespaces while the machine's node restarts."""
        assert self._holder.stdout is not None
        assert self._holder.stdout.readline(), "the namespaces exist"
        self.launcher = ("nsenter", f"--target={self._holder.pid}", "--net", "--mount", *DIES_WITH_PARENT)
        """The start of a command that runs on this machine."""
        self._connect(link=f"node{number}", router=f"10.0.{number}.1")

    def close(self) -> None:
        """Remove the machine, whose processes must have exited. Waits until its disk is unmounted."""
        self._holder.communicate(timeout=60)
        if self._disk is not None:
            self._disk.communicate(timeout=60)

    def run(self, *command: str | Path, descriptors: Sequence[int] = ()) -> None:
        _run(*self.launcher, *command, descriptors=descriptors)

    def move_to_own_disk(self, directory: Path) -> None:
        """Mount a new disk at `directory`, with the files that the directory has now."""
        device = directory.with_name("device")
        device.touch()
        with ExitStack() as stack:
            image = stack.enter_context(TemporaryFile(dir=directory.parent)).fileno()
            os.ftruncate(image, _DISK_BYTES)
            _run("mkfs.xfs", f"/proc/self/fd/{image}", descriptors=[image])
            fuse = os.open("/dev/fuse", os.O_RDWR)
            stack.callback(os.close, fuse)
            options = f"fd={fuse},rootmode=100000,user_id=0,group_id=0"
            self.run("mount", "-inc", "-t", "fuse", "-o", options, "disk", device, descriptors=[fuse])
            # The server runs outside the machine. Inside, it would keep its own mount alive.
            server = [sys.executable, "-I", disk_server.__file__, str(fuse), str(image)]
            self._disk = subprocess.Popen(server, stdin=subprocess.PIPE, text=True, pass_fds=[fuse, image])
        files = directory.rename(directory.with_name("formatted"))
        directory.mkdir()
        self.run("mount", "-n", "-t", "xfs", "-o", "loop", device, directory)
        self.run("cp", "-aT", files, directory)
        free_bytes = shutil.disk_usage(f"/proc/{self._holder.pid}/root{directory}").free
        self.run("fallocate", f"--length={free_bytes - FREE_BYTES}", directory / "ballast")

    @contextmanager
    def hanging_disk(self) -> Iterator[None]:
        """Let no write and no fsync of the disk complete."""
        assert self._disk is not None, "the machine has a disk of its own"
        print("hang", file=self._disk.stdin, flush=True)
        try:
            yield
        finally:
            print("release", file=self._disk.stdin, flush=True)

    @contextmanager
    def cut_from(self, addresses: Iterable[str] = ("0.0.0.0/0",)) -> Iterator[None]:
        """Let the router drop the packets between this machine and these addresses. Default: all."""
        table = f"ip cut{self._holder.pid}"
        others = "{" + ",".join(addresses) + "}"
        commands = [
            f"add table {table}",
            f"add chain {table} sent {{ type filter hook prerouting priority 0; }}",
            f"add rule {table} sent ip saddr {self.address} ip daddr {others} drop",
            f"add chain {table} received {{ type filter hook postrouting priority 0; }}",
            f"add rule {table} received ip saddr {others} ip daddr {self.address} drop",
        ]
        _run("nft", ";".join(commands))
        try:
            yield
        finally:
            _run("nft", f"delete table {table}")

    def _connect(self, link: str, router: str) -> None:
        for command in (
            f"ip link add name {link} up type veth peer name eth0 netns {self._holder.pid}",
            f"ip address add {router}/24 dev {link}",
        ):
            _run(*command.split())
        for command in (
            f"ip address add {self.address}/24 dev eth0",
            "ip link set lo up",
            "ip link set eth0 up",
            f"ip route add default via {router}",
        ):
            self.run(*command.split())


def _run(*command: str | Path, descriptors: Sequence[int] = ()) -> None:
    process = subprocess.run(command, capture_output=True, text=True, pass_fds=descriptors, timeout=60)
    assert process.returncode == 0, f"{command}: {process.stderr}"


def _call_libc(function: str, *arguments: int) -> None:
    """Call a function that `os` has only since Python 3.12."""
    if getattr(ctypes.CDLL(None, use_errno=True), function)(*arguments) != 0:
        raise OSError(ctypes.get_errno(), f"{function}: {os.strerror(ctypes.get_errno())}")

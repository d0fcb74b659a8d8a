"""This process's resource usage, under Prometheus' standard metric names. Some values need Linux."""

import os
from contextlib import suppress

from ottla.host.system_calls import open_files_limit
from ottla.host.windows import IS_WINDOWS
from ottla.metrics.prometheus import Family, counter, gauge


def process_families() -> list[Family]:
    """Return the metrics for CPU time, memory and file descriptors."""
    times = os.times()
    families = [
        counter("process_cpu_seconds_total", "Processor time of the process.", times.user + times.system),
    ]
    if limit := open_files_limit():
        families.append(gauge("process_max_fds", "The limit of open files and sockets.", limit))
    if IS_WINDOWS:
        return families

    with suppress(OSError):  # there is no /proc
        size = int(_read("statm").split()[1]) * os.sysconf("SC_PAGE_SIZE")
        families.append(gauge("process_resident_memory_bytes", "Memory of the process.", size))
    with suppress(OSError):  # we may be out of file descriptors
        descriptors = os.listdir("/dev/fd")  # noqa: PTH208  nodes do not import pathlib
        families.append(gauge("process_open_fds", "Open files and sockets.", len(descriptors)))
    return families


def disk_traffic() -> dict[str, int]:
    """Return `read_bytes` and `write_bytes`, or an empty dict if the system doesn't count them."""
    with suppress(OSError):
        totals = dict(line.split(": ") for line in _read("io").splitlines())
        return {name: int(totals[name]) for name in ("read_bytes", "write_bytes") if name in totals}
    return {}


def _read(name: str) -> str:
    with open(f"/proc/self/{name}", encoding="ascii") as file:  # noqa: PTH123  nodes do not import pathlib
        return file.read()

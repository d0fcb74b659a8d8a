"""Tests that a running application can pause, stop with or without leaving its group, and scale up and
down."""

import asyncio
import signal
import subprocess
import sys
import time

import pytest

from ottla.client import Admin
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.admin.streams_groups import describe_streams_group
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.streams.program.pool import ProcessStart
from tests.client.running import run
from tests.streams.queries.test_queries import Monitor
from tests.support.fixed_jitter import FixedJitter

pytestmark = pytest.mark.integration

_POOL = """
import os, signal
from ottla.streams.program.pool import Pool

def work(number):
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    os.write(1, b"started %d\\n" % number)
    signal.sigwait([signal.SIGTERM])
    os.write(1, b"stopped %d\\n" % number)

Pool(work, 1).run()
"""
_CRASHING_POOL = """
import os, signal
from ottla.streams.program.pool import Pool

Pool(lambda number: os.kill(os.getpid(), signal.SIGKILL), 1).run()
"""


def test_a_paused_application_answers_queries_and_processes_nothing_until_it_resumes(
    ottla_servers: str,
) -> None:
    async def work() -> None:
        monitor = Monitor(ottla_servers)
        await monitor.send()
        app, totals, _ = monitor.app()
        async with app:
            view = await app.query_after(totals, await monitor.beat())
            app.pause()
            sent = await monitor.beat()
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(app.query_after(totals, sent), 0.5)
            assert view["ana"] == 2
            app.resume()
            assert await app.get(totals, "ana", after=sent) == 3

    run(work)


@pytest.mark.parametrize("instance_id", [None, "static"])
@pytest.mark.parametrize("leaves", [False, True])
def test_stop_can_either_leave_the_group_or_keep_the_membership(
    ottla_servers: str, instance_id: str | None, *, leaves: bool
) -> None:
    async def work() -> None:
        monitor = Monitor(ottla_servers)
        await monitor.send()
        app, _, _ = monitor.app(group_instance_id=instance_id)
        group = ConfigResource(ConfigResourceType.GROUP, app.topology.application_id)
        async with Admin(bootstrap_servers=ottla_servers) as admin:
            await admin.alter_configs(group, {"streams.session.timeout.ms": "60000"}, [])
            async with app:
                app.stop(leave_group=leaves)
            described = await cluster_of(admin).call(describe_streams_group(group.name))
        assert len(described.members) == (0 if leaves else 1)

    run(work)


def test_a_pool_grows_on_sigttin_and_shrinks_on_sigttou() -> None:
    with subprocess.Popen([sys.executable, "-c", _POOL], stdout=subprocess.PIPE, text=True) as pool:
        assert pool.stdout is not None
        try:
            assert pool.stdout.readline() == "started 1\n"
            for _ in range(2):
                pool.send_signal(signal.SIGTTIN)
                assert pool.stdout.readline() == "started 2\n"
                pool.send_signal(signal.SIGTTOU)
                assert pool.stdout.readline() == "stopped 2\n"
        finally:
            pool.terminate()
        assert pool.stdout.read() == "stopped 1\n"
    assert pool.returncode == 0


def test_a_pool_waits_longer_before_each_restart_of_a_crashing_process() -> None:
    began_s = time.monotonic()
    with subprocess.Popen([sys.executable, "-c", _CRASHING_POOL], stderr=subprocess.PIPE, text=True) as pool:
        assert pool.stderr is not None
        try:
            for delay_s in (0.1, 0.2, 0.4, 0.8, 1.6):
                message = pool.stderr.readline().removeprefix("Process 1 was killed. Restarting it in ")
                assert float(message.removesuffix(" s.\n")) == pytest.approx(delay_s, rel=0.201)
            assert time.monotonic() - began_s >= 0.8 * 1.5
        finally:
            pool.terminate()
    assert pool.returncode == 0


def test_the_restart_delay_is_capped_and_resets_after_a_minute_of_uptime() -> None:
    start = ProcessStart(at_s=0, failures=9)
    assert start.restart(59, FixedJitter()) == ProcessStart(at_s=59 + 30, failures=10)
    assert start.restart(60, FixedJitter()) == ProcessStart(at_s=60.1, failures=1)

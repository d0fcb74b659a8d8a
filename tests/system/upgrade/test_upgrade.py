"""Tests that the current code loses and repeats nothing that an earlier release has stored."""

import pkgutil
import signal
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from importlib import import_module
from pathlib import Path

import pytest

from tests.support.nodes.replicated import Replicated
from tests.support.nodes.traffic import Traffic
from tests.support.released import FIRST_RELEASE, LAST_RELEASE, RELEASES, Release
from tests.system.upgrade import stored
from tests.system.upgrade.site import Site, released_site

pytestmark = [pytest.mark.needs("release"), pytest.mark.timeout(900)]  # each test starts 50 processes

KINDS = [module.name for module in pkgutil.iter_modules(stored.__path__)]


def each_release(*, in_ci: Sequence[Release] = ()) -> pytest.MarkDecorator:
    """Run a test from every earlier release at night, and from those in `in_ci` on every change."""
    releases = [
        pytest.param(release, id=release.version, marks=() if release in in_ci else pytest.mark.slow)
        for release in RELEASES
    ]
    return pytest.mark.parametrize("release", releases)


@contextmanager
def upgrading(
    directory: Path, release: Release, kinds: Sequence[str] = KINDS, nodes: int = 1
) -> Iterator[Site]:
    """Store each kind of data, let the `with` block upgrade the site, and then check the data."""
    with released_site(directory, release, nodes) as site, ExitStack() as stack:
        modules = [import_module(f"{stored.__name__}.{kind}") for kind in kinds]
        generators = [stack.enter_context(closing(module.store_and_check(site))) for module in modules]
        for generator in generators:
            next(generator)

        site.install_current_code()
        yield site

        for generator in generators:
            assert list(generator) == [], "a kind yields only once"


def shut_down(site: Site) -> None:
    site.stop_applications(signal.SIGTERM)
    site.cluster.nodes[1].stop()


@each_release()
def test_everything_opens_after_a_clean_shutdown(tmp_path: Path, release: Release) -> None:
    with upgrading(tmp_path, release) as site:
        shut_down(site)
        site.cluster.start_stopped()


@each_release(in_ci=[FIRST_RELEASE, LAST_RELEASE])
def test_everything_opens_after_the_release_was_killed(tmp_path: Path, release: Release) -> None:
    with upgrading(tmp_path, release) as site:
        site.cluster.kill()
        site.stop_applications(signal.SIGKILL)
        site.cluster.start_stopped()


@each_release(in_ci=[LAST_RELEASE])
def test_three_nodes_are_upgraded_one_by_one_while_clients_keep_writing(
    tmp_path: Path, release: Release
) -> None:
    with upgrading(tmp_path, release, nodes=3) as site:
        orders = Replicated(site.bootstrap)
        orders.create(replicas=[1, 2, 3], min_insync_replicas="2")
        with Traffic(orders) as traffic:
            site.restart_one_by_one()
        traffic.check()

        site.stop_applications(signal.SIGTERM)


@each_release()
@pytest.mark.parametrize("kind", KINDS)
def test_each_kind_opens_alone(tmp_path: Path, release: Release, kind: str) -> None:
    with upgrading(tmp_path, release, [kind]) as site:
        shut_down(site)
        site.cluster.start_stopped()


@pytest.mark.parametrize(
    ("kind", "topic", "failure"),
    [("records", "admissions", "records were lost or changed"), ("groups", "__consumer_offsets", "repeats")],
)
def test_the_check_fails_if_the_last_batches_of_a_topic_are_damaged(
    tmp_path: Path, kind: str, topic: str, failure: str
) -> None:
    def upgrade_with_damage() -> None:
        with upgrading(tmp_path, LAST_RELEASE, [kind]) as site:
            site.cluster.kill()
            for segment in tmp_path.glob(f"node-1/data/{topic}-*/*.log"):
                segment.write_bytes(segment.read_bytes()[: segment.stat().st_size // 4])
            site.cluster.start_stopped()

    with pytest.raises(AssertionError, match=failure):
        upgrade_with_damage()

"""Tests that the files in dist/ work without a checkout. Only `.ci/release` runs these tests."""

import re
import sys
from html import unescape
from pathlib import Path
from urllib.parse import unquote, urlsplit

import pytest
import yaml

from ottla import __version__
from tests.docs import test_docker, test_packages
from tests.docs.deployment import shell
from tests.docs.environments import install
from tests.docs.page_runner import PageRunner
from tests.docs.release import Release
from tests.docs.test_docker import composed
from tests.docs.test_installation import run
from tests.docs.test_kubernetes import release
from tests.support.paths import ROOT

__all__ = ["composed", "release"]

pytestmark = pytest.mark.slow

_DIST = ROOT / "dist"
_CHART = _DIST / f"chart/ottla-{__version__}.tgz"


def for_each(name: str, pattern: str) -> pytest.MarkDecorator:
    return pytest.mark.parametrize(name, sorted(_DIST.glob(pattern)), ids=lambda path: path.name)


@for_each("package", "python/*")
def test_a_package_starts_a_node_and_runs_the_readme_examples(package: Path, tmp_path: Path) -> None:
    tag = re.search(r"-cp3(\d+)-", package.name)
    install(tmp_path, package, "all", f"python3.{tag[1]}" if tag else sys.executable)
    module = run(".venv/bin/python -c 'import ottla.protocol.murmur2 as m; print(m.__file__)'", tmp_path)
    assert module.startswith(str(tmp_path))
    assert module.endswith(".py\n" if "none-any" in package.name else ".so\n")
    test_packages.run_blocks(test_packages.EXAMPLES, tmp_path)


@for_each("archive", "image/*.tar")
def test_the_image_runs_the_walk_through(archive: Path, composed: Path) -> None:
    image = shell(f"docker load --quiet --input '{archive}'", composed).split()[-1]
    compose = composed / "compose.yaml"
    compose.write_text(re.sub(r"build: .*", f"image: {image}", compose.read_text()))
    test_docker.run_docker_blocks(test_docker.README, PageRunner(composed, timeout_s=600))


def test_the_chart_uses_the_image_with_the_same_version(tmp_path: Path) -> None:
    shell(f"helm lint '{_CHART}'", tmp_path)
    rendered = shell(f"helm template '{_CHART}' --set secrets.create=false", tmp_path)
    [image] = set(map(yaml.safe_load, re.findall(r" image: (.*)", rendered)))
    assert image.endswith(f":{__version__}")


@pytest.mark.needs("kubernetes")
def test_the_chart_installs_a_cluster_that_passes_its_own_test(release: Release) -> None:
    values = "image=ottla,broker.resources.requests.cpu=10m"
    release.run(f"helm install kafka '{_CHART}' --set {values} --wait --timeout 15m; helm test kafka")


def test_the_site_includes_every_file_that_its_pages_link_to() -> None:
    pages = list(_DIST.glob("site/**/index.html"))
    assert {_DIST / "site/index.html", _DIST / "site/es/index.html"} <= set(pages)
    for page in pages:
        for target in re.findall(r'<\w[^<>]* (?:href|src)="([^"]*)"', page.read_text()):
            link = urlsplit(unescape(target))
            assert not link.path.startswith("/") or link.scheme, "the site must work below any path"
            assert link.scheme or (page.parent / unquote(link.path)).exists(), f"{page}: {target}"


@pytest.mark.parametrize("page", ["quickstart", "es/quickstart"])
def test_the_site_shows_how_to_install_with_pip(page: str) -> None:
    text = unescape(re.sub("<[^>]*>", "", (_DIST / "site" / page / "index.html").read_text()))
    assert 'pip install "ottla[server]"' in text

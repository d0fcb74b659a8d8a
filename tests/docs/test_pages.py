"""Tests that the commands in the documentation work and print the documented output."""

import re
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

import pytest
from tools.docs.published import published

from tests.docs.page import RUN_LANGUAGES, Block, blocks
from tests.docs.page_runner import PageRunner
from tests.support.oracle.ports import consecutive_free_ports
from tests.support.paths import ROOT

RUN_PAGES = [
    "docs/clients/python.md",
    "docs/clients/tutorial.md",
    "docs/streams/applications.md",
    "docs/streams/tutorial.md",
    "docs/connect/writing-connectors.md",
    "docs/connect/transformations.md",
    "docs/schemas/registry.md",
    "docs/clients/groups.md",
    "README.md",
    "docs/quickstart.md",
    "docs/clients/connecting.md",
    "docs/operations/maintenance.md",
    "docs/operations/gitops.md",
    "docs/operations/topics-and-groups.md",
    "docs/operations/backup.md",
    "docs/server/guarantees.md",
    "docs/operations/monitoring.md",
]
_SPANISH_PAGES = sorted(page.relative_to(ROOT) for page in ROOT.glob("docs/es/**/*.md"))
TRANSLATED = {
    "README.md": "README.es.md",
    **{str(page).replace("docs/es/", "docs/"): str(page) for page in _SPANISH_PAGES},
}
RUN_BY_OTHER_TESTS = {
    "docs/guide.md",
    "docs/installation.md",
    "docs/connect/tutorial.md",
    "docs/connect/pipeline.md",
    "docs/connectors/cdc-recovery.md",
    "docs/connectors/files.md",
    "docs/connectors/hl7.md",
    "docs/clients/testing.md",
    "docs/operations/image.md",
    "docs/operations/docker.md",
    "docs/operations/kubernetes.md",
    "docs/operations/systemd.md",
    "docs/operations/disaster-recovery.md",
    "docs/operations/privacy.md",
    "docs/operations/security.md",
    "docs/clients/recipes.md",
    "docs/streams/windows.md",
    "docs/streams/joins.md",
    "docs/streams/interactive-queries.md",
}
"""Other files in this folder, test_securing.py and the connectors' system tests run them."""
WITH_FRAGMENTS = {
    "docs/clients/error-handling.md",
    "docs/clients/services.md",
    "docs/clients/reference.md",
    "docs/streams/reference.md",
    "docs/connect/reference.md",
}
"""Pages that contain fragments, so they can't be run from top to bottom."""
LANGUAGES_NOT_RUN = {
    "",
    "diff",
    "ini",
    "json",
    "mermaid",
    "properties",
    "py",
    "shell",
    "text",
    "toml",
    "yaml",
}
SKIPPED_NOTES = {"needs docker", "needs kubernetes", "takes long", "stays open, takes long"}
"""Blocks that other tests run, or none."""


def checkout(directory: Path) -> Path:
    """Fill a directory with links to the files of a new clone."""
    for path in ROOT.iterdir():
        if path.name not in {"data", "files", ".git"}:
            (directory / path.name).symlink_to(path)
    return directory


def with_free_ports() -> Callable[[str], str]:
    """Return a function that replaces the ports used in the pages with free ones."""
    used: tuple[str, ...] = ("9092", "9093", "9094", "9095", "9192", "9193", "9194", "8081", "8083")
    used += ("9021", "9404", "9405", "9406")
    ports = dict(zip(used, map(str, consecutive_free_ports(len(used))), strict=True))

    def adapt(text: str) -> str:
        text = text.replace(
            "make start",
            'make start ARGS="--port 9092 --registry-port 8081 --console-port 9021 --metrics-port 9404"',
        )
        text = re.sub(
            "ottla schemas.*?(?= \\|\\||$)", r"\g<0> --registry localhost:8081", text, flags=re.MULTILINE
        )
        text = text.replace("connect start", "connect start --port 8083 --bootstrap-server localhost:9092")
        text = re.sub("ottla connect (apply |(?=--))", r"\g<0>--connect localhost:8083 ", text)
        return re.sub(r"\b(9[01]9[2-5]|8081|8083|9021|940[4-6])\b", lambda port: ports[port[0]], text)

    return adapt


@pytest.mark.parametrize("page", RUN_PAGES)
def test_every_block_on_a_page_works_unchanged(page: str, tmp_path: Path) -> None:
    runner = PageRunner(checkout(tmp_path), with_free_ports())
    try:
        for block in blocks(ROOT / page):
            if block.note not in SKIPPED_NOTES:
                runner.run_block(block)
    finally:
        runner.close()


@pytest.mark.slow
def test_the_published_version_of_the_quickstart_works(tmp_path: Path) -> None:
    page = tmp_path / "quickstart.md"
    page.write_text(published(page.name, (ROOT / "docs" / page.name).read_text()))
    start = "ottla start --port 9092 --registry-port 8081 --console-port 9021 --metrics-port 9404\n"
    with closing(PageRunner(checkout(tmp_path), with_free_ports())) as runner:
        for block in blocks(page):
            if not block.text.startswith("pip install"):
                runner.run_block(block._replace(text=block.text.replace("ottla start\n", start)))


def test_all_documented_commands_are_tested() -> None:
    pages = [*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md")]
    pages_with_commands = {
        str(page.relative_to(ROOT))
        for page in pages
        if any(
            block.language not in LANGUAGES_NOT_RUN and block.note != "takes long" for block in blocks(page)
        )
    }
    originals = pages_with_commands - set(TRANSLATED.values())
    assert originals == {*RUN_PAGES, *RUN_BY_OTHER_TESTS, *WITH_FRAGMENTS}


def test_inline_commands_can_be_copied() -> None:
    """Commands of a checkout are in bin/, and a command with `…` can't be run."""
    not_copyable = re.compile(r"`(?:source <\()?(?:ottla|kafka-[a-z-]+\.sh) [^`]*`|`bin/[^`]*…[^`]*`")
    pages = [*ROOT.glob("README*.md"), *ROOT.glob("docs/**/*.md")]
    assert not [command for page in pages for command in not_copyable.findall(page.read_text())]


def test_sed_commands_also_work_on_macos() -> None:
    """BSD sed requires a backup suffix after -i."""
    pages = [*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md"), *ROOT.glob("examples/*/*.md")]
    assert not [page for page in pages if "sed -i " in page.read_text()]


@pytest.mark.parametrize("page", TRANSLATED)
def test_a_translated_page_has_the_same_blocks(page: str) -> None:
    def commands(name: str) -> list[Block]:
        return [block._replace(line=0) for block in blocks(ROOT / name) if block.language in RUN_LANGUAGES]

    assert commands(TRANSLATED[page]) == commands(page)


@pytest.mark.slow
def test_the_readme_walkthrough_works_without_docker(tmp_path: Path) -> None:
    readme = ROOT / "README.md"
    [start] = re.findall("Without Docker, run `(.*?)`", readme.read_text())
    [in_containers] = [block for block in blocks(readme) if block.note == "needs docker"]
    tools = re.sub(r"broker-1:\S+", "localhost:9192", in_containers.text.partition("\n\n")[2])
    with closing(PageRunner(checkout(tmp_path), with_free_ports())) as runner:
        runner.run_block(Block(0, "sh", f"{start}\n", "stays open"))
        runner.run_block(Block(0, "", "3 nodes are ready: Kafka clients connect to localhost:9192…\n", ""))
        runner.run_block(in_containers._replace(text=f"$ cd bin\n{tools}"))

"""Tests that the package description and the release notes have no broken links."""

import re

import pytest
from tools.description import package_metadata, release_notes

from tests.support.paths import ROOT

_README = (ROOT / "README.md").read_text(encoding="utf-8")
_CHANGELOG = (ROOT / "CHANGELOG.md").read_text(encoding="utf-8")
_REPOSITORY = "https://example.org/team/ottla/blob/v1"


def links(repository: str) -> list[str]:
    description = package_metadata(_README, repository)["readme"]["text"]
    versions = re.findall(r"^## (.*)", _CHANGELOG, re.MULTILINE)
    notes = "".join(release_notes(_CHANGELOG, version, repository) for version in versions)
    return re.findall(r"\]\((.*?)\)", description + notes)


def test_each_link_points_to_a_file_in_the_tag() -> None:
    assert links(_REPOSITORY)
    for link in links(_REPOSITORY):
        kind = "raw" if link.endswith(".png") else "blob"
        base, _, path = link.partition(f"/{kind}/v1/")
        assert base == "https://example.org/team/ottla"
        assert (ROOT / path.partition("#")[0]).exists()


def test_no_urls_are_generated_without_a_repository() -> None:
    assert not links("")
    assert not package_metadata(_README, "")["urls"]


def test_the_package_description_shows_the_pip_install_command() -> None:
    description = package_metadata(_README, _REPOSITORY)["readme"]["text"]
    assert "`pip install ottla`" in description
    assert "published" not in description


def test_release_notes_cover_one_version_with_one_line_per_item() -> None:
    assert release_notes("# Changes\n\n## 2\n\n- a\n  b\n- c\n\n## 1\n\n- d\n", "2", "") == "- a b\n- c"


def test_a_version_without_notes_is_not_released() -> None:
    with pytest.raises(SystemExit, match="no heading `## 99`"):
        release_notes(_CHANGELOG, "99", "")

"""The sets of packages can share one environment."""

import re

from tests.support.paths import ROOT


def test_no_lock_file_replaces_a_package_of_another() -> None:
    def pins(name: str) -> set[str]:
        return set(re.findall(r"^\S+==\S+", (ROOT / "requirements" / name).read_text(), re.MULTILINE))

    names = {path.name for path in ROOT.glob("requirements/*.lock")} - {"frameworks.lock"}
    assert {pin for name in names for pin in pins(name)} == pins("versions.txt")

"""Tests that the snapshot lists every name that scripts rely on. test_generated_pages.py fails if a listed
name changes."""

import re

import pytest
from tools.docs.stable_names import JSON_OF_COMMANDS, options

from tests.support.paths import ROOT

pytestmark = pytest.mark.integration


def text_after(page: str, start: str) -> str:
    return (ROOT / page).read_text(encoding="utf-8").split(start)[1]


def names_in(text: str) -> set[str]:
    return set(re.findall(r"`([a-z][A-Za-z-]*)`", text))


def test_each_command_that_prints_json_has_its_fields_listed() -> None:
    with_json = {command for command, names in options().items() if "--json" in names}
    assert with_json == {command for commands in JSON_OF_COMMANDS for command in commands.split()}


def test_the_manual_describes_every_json_field_of_status() -> None:
    fields = names_in(text_after("tests/tools/stable_names.md", "| `status` |").splitlines()[0])
    assert fields <= names_in(text_after("docs/troubleshooting.md", "### JSON"))


def test_each_documented_cause_exists() -> None:
    causes = names_in(text_after("docs/troubleshooting.md", "| Question | Causes |"))
    code = "".join(
        path.read_text(encoding="utf-8") for path in ROOT.glob("src/ottla/overview/explanations/*.py")
    )
    assert not {cause for cause in causes if f'"{cause}"' not in code}

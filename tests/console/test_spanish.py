"""Each sentence of the console has its translation."""

import ast
import re
from functools import cache

import pytest
from jinja2 import Environment, nodes

from ottla.console.rendering.language import spanish
from tests.support.paths import ROOT

_SOURCE = ROOT / "src/ottla"


@cache
def english() -> set[str]:
    found = set()
    for path in (*_SOURCE.glob("console/**/*.py"), *_SOURCE.glob("overview/**/*.py")):
        for node in ast.walk(ast.parse(path.read_text())):
            if isinstance(node, ast.Call) and isinstance(node.func, ast.Name) and node.func.id == "Text":
                found.add(ast.literal_eval(node.args[0]))
    for path in _SOURCE.glob("console/templates/*.html"):
        for call in Environment().parse(path.read_text()).find_all(nodes.Call):
            if isinstance(call.node, nodes.Name) and call.node.name == "_":
                found.add(call.args[0].as_const())
    return found


@pytest.mark.integration
def test_each_sentence_is_translated() -> None:
    missing = sorted(english() - spanish().keys())
    assert not missing, "\n".join(f'"{each}" = ""' for each in missing)


def test_each_translation_is_used() -> None:
    assert not spanish().keys() - english()


def test_a_translation_has_the_arguments_of_its_sentence() -> None:
    for template, translation in spanish().items():
        assert set(re.findall(r"\{.*?\}", translation)) == set(re.findall(r"\{.*?\}", template)), template

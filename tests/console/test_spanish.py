"""Tests that every console string has a Spanish translation that addresses the reader as usted."""

import ast
import re
from functools import cache

import pytest
from jinja2 import Environment, nodes

from ottla.console.rendering.language import spanish
from ottla.server.config.descriptions import descriptions
from tests.support.paths import ROOT

_SOURCE = ROOT / "src/ottla"
_INFORMAL = re.compile(
    r"\b(?i:tú|tus?|ti|te|tuy[oa]s?|contigo|puedes|tienes|quieres|necesitas|debes|dejas|usas|haz|hazlo|pon)\b"
    r"|\b(?:Abre|Corrige|Detén|Ejecuta|Elige|Escribe|Inténtalo|Mira|Pulsa|Revisa|Selecciona)\b"
)
_INFORMAL_ADVICE = re.compile(
    r"\b(?:Añade|Arranca|Busca|Comprueba|Crea|Empieza|Inicia|Lee|Libera|Prueba|Reinicia|Usa|Vuelve)\b"
)
"""On a page, these verbs can also say what a program does."""


@cache
def english() -> set[str]:
    found = set(descriptions()["topic"].values())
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


def test_a_translation_has_the_same_placeholders_as_the_original() -> None:
    for template, translation in spanish().items():
        assert set(re.findall(r"\{.*?\}", translation)) == set(re.findall(r"\{.*?\}", template)), template


def test_the_console_addresses_the_user_as_usted() -> None:
    assert not [
        text for text in spanish().values() if _INFORMAL.search(text) or _INFORMAL_ADVICE.search(text)
    ]


def test_the_pages_and_the_examples_address_the_reader_as_usted() -> None:
    paths = [ROOT / "README.es.md", *ROOT.glob("docs/es/**/*.md"), *ROOT.glob("examples/**/spanish.json")]
    assert not [(path, word) for path in paths for word in _INFORMAL.findall(path.read_text("utf-8"))]

"""Interpreted versions of the compiled modules."""

import os
import sys
from functools import cache
from importlib.util import module_from_spec, spec_from_file_location
from typing import Any
from unittest.mock import patch

import pytest

from ottla.compiled import MODULES, CompiledFinder, source_of

needs_compiled = pytest.mark.skipif(
    bool(os.environ.get("OTTLA_INTERPRETED"))
    or (CompiledFinder.find_spec(MODULES[0]) is None and not os.environ.get("OTTLA_REQUIRE_ALL")),
    reason="`make compiled test` also tests the compiled modules",
)


@cache
def interpreted(name: str) -> Any:
    """Return a copy of a module of `protocol/records/` that calls no compiled code."""
    earlier = {each: interpreted(each) for each in MODULES[: MODULES.index(name)]}
    spec = spec_from_file_location(name, source_of(name))
    assert spec is not None
    assert spec.loader is not None
    module = module_from_spec(spec)
    with patch.dict(sys.modules, earlier):
        spec.loader.exec_module(module)
    return module

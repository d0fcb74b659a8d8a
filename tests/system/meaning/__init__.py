"""Tests that a key, a value and a time mean the same in every source, converter, transformation and reader.

`feeds.py` runs each source against its real system, `steps.py` configures each transformation, and
`readers.py` runs each reader. `matrix.py` crosses them, and compares what arrives with what was sent, by the
rules in `facts.py`. A cell must keep its meaning, unless `stops.py` says why it must stop instead.

The lists of plugins come from the worker's registry, so a new plugin fails these tests until it has a recipe.
"""

import pytest

pytest.register_assert_rewrite("tests.system.meaning.matrix", "tests.system.meaning.journeys")

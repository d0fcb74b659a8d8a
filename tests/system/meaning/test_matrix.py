"""Tests that every cell keeps a record's meaning, or stops for a known reason."""

from collections import defaultdict
from random import Random

import pytest

from ottla.connect import Sink, Source, Transformation
from ottla.connect.config.plugins import Plugins
from tests.system.meaning.feeds import FEEDS
from tests.system.meaning.journeys import JOURNEYS
from tests.system.meaning.matrix import cells_of, problems_of
from tests.system.meaning.readers import READERS
from tests.system.meaning.steps import RECIPES
from tests.system.meaning.writers import WRITERS

pytestmark = pytest.mark.needs("postgres", "mosquitto")
EACH_WRITER = pytest.mark.parametrize(
    ("writer", "converter"), [(name, converter) for name in WRITERS for converter in WRITERS[name].converters]
)


def assert_no_problems(world, cells, on_cell=lambda: None):
    assert cells
    problems = []
    for cell in cells:
        on_cell()
        problems += problems_of(world, cell)
    assert not problems, "\n".join(problems[:30])


@pytest.mark.parametrize(
    ("kind", "covered", "file"),
    [
        (Source, {feed.source for feed in FEEDS.values()}, "feeds.py"),
        (Sink, {reader.sink for reader in READERS.values()}, "readers.py"),
        (Transformation, set(RECIPES), "steps.py"),
    ],
    ids=["sources", "sinks", "transformations"],
)
def test_every_built_in_plugin_is_in_the_matrix(kind, covered, file):
    plugins = Plugins()
    plugins.import_extras()
    built_in = {plugin for plugin in plugins.all(kind) if plugin.__module__.startswith("ottla.")}
    missing = built_in - {plugins.find(kind, name) for name in covered if name}
    assert not missing, f"Add a recipe to {file}."


def test_every_transformation_applies_to_some_record(world):
    used = {
        step["type"]
        for writer in WRITERS
        for cell in cells_of(world, writer, "default")
        for step in cell.step.chain
    }
    assert set(RECIPES) - used <= {"MaskField$Key", "TimestampConverter$Key"}, "no source has such a key"


@pytest.mark.parametrize("writer", WRITERS)
def test_a_record_means_the_same_to_every_reader_with_default_settings(world, writer):
    assert_no_problems(world, [cell for cell in cells_of(world, writer, "default") if not cell.step.chain])


@pytest.mark.parametrize("converter", WRITERS["captured row"].converters)
def test_each_transformation_keeps_the_meaning_in_some_cells(world, converter):
    """Sample two cells for each transformation on each side. The slow test tries them all."""
    groups = defaultdict(list)
    for writer in WRITERS:
        for cell in cells_of(world, writer, converter) if converter in WRITERS[writer].converters else ():
            groups[cell.step.name.split()[0], cell.side, None if cell.step.chain else cell.reader].append(
                cell
            )

    random = Random(converter)
    assert_no_problems(world, [cell for cells in groups.values() for cell in random.choices(cells, k=2)])


@pytest.mark.slow
@EACH_WRITER
def test_every_cell_keeps_the_meaning_or_stops_for_a_reason(world, writer, converter, restart_time_limit):
    cells = list(cells_of(world, writer, converter))
    assert_no_problems(world, cells, restart_time_limit)  # a writer can have thousands of cells


@pytest.mark.parametrize("journey", JOURNEYS)
def test_several_records_keep_their_meaning_together(world, journey):
    assert JOURNEYS[journey](world) == []

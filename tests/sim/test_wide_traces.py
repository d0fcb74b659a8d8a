"""Tests that a simulation does exactly the same on the wide build as when it is interpreted."""

import json
import os
import shutil
import subprocess
import sys
from collections import Counter
from collections.abc import Iterable
from pathlib import Path

import pytest

from tests.sim.observations import Observations
from tests.sim.scenarios.worlds import CLUSTER, NODE, SECURITY, SLOW_STEPS, TRANSACTIONS, WORLDS
from tests.support.paths import ROOT
from tests.support.seeded import EFFORT

pytestmark = pytest.mark.needs("wide")

_SHORT_FORM = [(NODE, 1), (CLUSTER, 1), (SECURITY, 1), (SLOW_STEPS, 4), (TRANSACTIONS, 1)]
_FORMS = ("OTTLA_WIDE", "OTTLA_INTERPRETED")
_OBSERVE = "from tests.sim.observations import main\n{}\nmain()"


def observed(form: str, world: str, seeds: Iterable[int], plant: str = "") -> list[Observations]:
    """Run simulations in a process with only the variable `form` set, after the code `plant`."""
    environment = os.environ | {"OTTLA_INTERPRETED": "", "OTTLA_WIDE": "", form: "1"}
    command = [sys.executable, "-c", _OBSERVE.format(plant), world, *map(str, seeds)]
    lines = subprocess.check_output(command, cwd=ROOT, env=environment, text=True).splitlines()
    return [Observations(*json.loads(line)) for line in lines]


def extra_garbage(wide: Observations, interpreted: Observations) -> dict[str, int]:
    """Return the objects that reference cycles keep alive only when compiled, counted by class."""
    return dict(Counter(wide.retained) - Counter(interpreted.retained))


@pytest.mark.parametrize(
    ("world", "seeds"),
    [
        *(pytest.param(world, [seed], id=f"{world}-{seed}") for world, seed in _SHORT_FORM),
        *(
            pytest.param(world, [first, first + 1], id=f"{world}-{first}-{first + 1}", marks=pytest.mark.slow)
            for first in range(1, 2 * EFFORT, 2)
            for world in WORLDS
        ),
    ],
)
def test_both_forms_do_exactly_the_same(world: str, seeds: list[int]) -> None:
    forms = [observed(form, world, seeds) for form in _FORMS]

    for seed, wide, interpreted in zip(seeds, *forms, strict=True):
        replay = f"make simulate WIDE=1 ARGS='--{world} {seed}'"
        assert wide.log == interpreted.log, replay
        assert wide.requests == interpreted.requests, replay
        assert wide.trace == interpreted.trace, replay
        assert extra_garbage(wide, interpreted) == {}, replay


@pytest.mark.slow
@pytest.mark.parametrize(
    ("module", "function", "replacement", "differences"),
    [
        ("requests.apis.data.produce", "_success_result", "without_log_start", {"trace"}),
        ("core.log.batches.incoming", "_check_client", "logging_first", {"log"}),
    ],
    ids=["in a response", "only in the log"],
)
def test_a_planted_difference_is_caught(
    module: str, function: str, replacement: str, differences: set[str]
) -> None:
    """Compiled code ignores a replaced function of its own module, so a patch changes only one form."""
    plant = f"""
import logging, ottla.server.{module} as module
original = module.{function}
logging_first = lambda *arguments: logging.getLogger("kafka").info("planted") or original(*arguments)
without_log_start = lambda index, appended: original(index, appended._replace(log_start_offset=-1))
module.{function} = {replacement}
"""
    (wide,), (interpreted,) = (observed(form, NODE, [1], plant) for form in _FORMS)
    assert {
        name for name in ("trace", "log") if getattr(wide, name) != getattr(interpreted, name)
    } == differences


_WITH_NESTED_FUNCTION = """
def _verify_and_append(
    request: ProduceRequest, context: RequestContext, checked: PrevalidationResults | None
) -> _Result:
    def append() -> _Result:
        _transactional_partitions(request, context)
        return _verify_without_cycle(request, context, checked)

    _transactional_partitions(request, context)
    return append()


def _verify_without_cycle("""


@pytest.mark.slow
@pytest.mark.timeout(1_200)
def test_a_nested_function_that_retains_each_write_is_caught(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A nested function is in a cycle if it calls a module's function that its parent calls too."""
    sources = shutil.copytree(ROOT / "src", tmp_path / "src")
    handler = sources / "ottla/server/requests/apis/data/produce.py"
    handler.write_text(handler.read_text().replace("def _verify_and_append(", _WITH_NESTED_FUNCTION))
    monkeypatch.setenv("PYTHONPATH", str(sources))
    subprocess.run(
        [sys.executable, "-m", "tools.compile_wide", tmp_path / "build/wide"], cwd=ROOT, check=True
    )

    (wide,), (interpreted,) = (observed(form, TRANSACTIONS, [1]) for form in _FORMS)
    assert wide.trace == interpreted.trace
    assert (
        extra_garbage(wide, interpreted)["ottla.protocol.wire.messages.produce_request.ProduceRequest"] > 10
    )

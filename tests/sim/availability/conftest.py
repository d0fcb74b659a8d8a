"""Lets failed assertions of the cases show their values."""

import pytest

_MODULES = ("case", "full_disks", "hanging_disks", "lost_nodes", "silent_brokers")
pytest.register_assert_rewrite(*(f"tests.sim.availability.{module}" for module in _MODULES))

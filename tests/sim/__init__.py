"""Simulations. With `OTTLA_WIDE=1`, they run on the wide build."""

import tests.support.chosen_build  # noqa: F401

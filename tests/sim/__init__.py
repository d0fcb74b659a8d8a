"""Simulations. With `OTTLA_WIDE=1`, they run on the wide build."""

import os

from ottla.compiled import use_wide_build

if os.environ.get("OTTLA_WIDE"):
    use_wide_build()

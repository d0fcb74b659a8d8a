"""Import this module before the rest of Ottla, to load the wide build if `OTTLA_WIDE` is set."""

import os
import sys

from ottla.compiled import CompiledFinder, use_wide_build

IS_WIDE = bool(os.environ.get("OTTLA_WIDE")) and not os.environ.get("OTTLA_INTERPRETED")

if IS_WIDE:
    use_wide_build()
    if CompiledFinder.wide_build is None:
        sys.exit("OTTLA_WIDE is set, but this checkout has no wide build. Run `make wide` first.")

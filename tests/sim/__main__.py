"""The entry point for `make simulate`. The code lives in another module because pool workers can't import
this one."""

import sys

from tests.sim.command import main

sys.exit(main())

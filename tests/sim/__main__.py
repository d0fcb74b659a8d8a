"""`make simulate`. The code is in another module, because the workers of a pool can't import this one."""

import sys

from tests.sim.command import main

sys.exit(main())

"""The fuzzer. With `OTTLA_WIDE=1`, it and its nodes run on the wide build."""

import tests.support.chosen_build  # noqa: F401

"""Store one of everything with an earlier release, and open it with the current code."""

import pytest

pytest.register_assert_rewrite("tests.system.upgrade.site", "tests.system.upgrade.stored")

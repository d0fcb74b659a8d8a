"""Load the suites, marks and time limits, which the benchmarks' tests share."""

pytest_plugins = ["tests.support.suites"]

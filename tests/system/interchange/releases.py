"""The Apache Kafka releases that share clusters and directories with Ottla."""

import pytest

from tests.support.oracle.apache_kafka import LATEST, OLDEST, PREVIOUS

RELEASES = (
    LATEST,
    pytest.param(PREVIOUS, marks=[pytest.mark.needs(f"kafka-{PREVIOUS}"), pytest.mark.slow]),
    pytest.param(OLDEST, marks=[pytest.mark.needs(f"kafka-{OLDEST}"), pytest.mark.slow]),
)
each_release = pytest.mark.parametrize("release", RELEASES)

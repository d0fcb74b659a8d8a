"""Tests that the Patroni recipe works in the documented order. The test creates the slot as Patroni does."""

import pytest
import yaml

from tests.docs.page import blocks
from tests.support.paths import ROOT
from tests.support.postgres import Database
from tests.system.connectors.test_postgres import BEDS, capture, drop_slots, summary

pytestmark = pytest.mark.needs("postgres")


def test_capture_starts_from_a_slot_that_patroni_created_on_a_busy_database(database: Database) -> None:
    database.execute(f"""
        {BEDS};
        create user patroni_capture replication password 'p';
        alter table beds owner to patroni_capture
    """)
    steps = [
        block
        for block in blocks(ROOT / "docs/connectors/cdc-recovery.md")
        if block.language in ("sql", "yaml")
    ]
    for bed, step in enumerate(steps[:2]):
        if step.language == "sql":
            database.execute(step.text.replace("ottla", "patroni_capture"))
        else:
            [(name, slot)] = yaml.safe_load(step.text)["slots"].items()
            database.execute("select pg_create_logical_replication_slot(%s, %s)", name, slot["plugin"])
        database.execute("insert into beds values (%s, 0)", bed)

    login = {"database_user": "patroni_capture", "database_password": "p"}
    with capture(database, slot_name="hospital", publication_name="hospital", **login) as source:
        assert {bed for _, bed, _ in summary(source.read(2))} == {0, 1}
        assert "existed" in (source.warning or "")

        database.execute("insert into beds values (2, 0)")
        while ("c", 2, 0) not in summary(source.read(1)):
            pass
        source.restart()
        source.read()
        assert source.warning is None

    drop_slots(database)

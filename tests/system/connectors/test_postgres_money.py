"""Tests for `money` columns, whose number of decimals depends on the database's locale."""

import subprocess
import tempfile
from collections.abc import Iterator
from decimal import Decimal
from pathlib import Path

import pytest

from ottla.connect import ConnectError, DataError, Schema, Type
from ottla.connect.api.schema import decimal_schema
from tests.support.postgres import Database, Postgres, postgres_server
from tests.system.connectors.test_postgres import capture
from tests.system.connectors.test_sql import sink_of, source_of

pytestmark = pytest.mark.needs("postgres", "localedef")
DECIMALS = {"yen": 0, "euro": 2, "dinar": 3}
CHARACTERS = "\n".join(f"<U{code:04X}> \\x{code:02x}" for code in range(128))
LOCALE = """LC_MONETARY
currency_symbol "X"
mon_decimal_point ","
mon_thousands_sep "."
mon_grouping 3
frac_digits {}
END LC_MONETARY
"""


@pytest.fixture(scope="module")
def postgres() -> Iterator[Postgres]:
    """A server with a locale for each currency. We define them, because few machines have real ones."""
    with tempfile.TemporaryDirectory(dir="/tmp") as folder, pytest.MonkeyPatch.context() as patch:
        Path(folder).chmod(0o755)
        Path(folder, "ascii").write_text(f"<code_set_name> US-ASCII\nCHARMAP\n{CHARACTERS}\nEND CHARMAP\n")
        for name, decimals in DECIMALS.items():
            Path(folder, "source").write_text(LOCALE.format(decimals))
            command = ["localedef", "--force", "--quiet", "-f", "./ascii", "-i", "./source", f"./{name}"]
            subprocess.run(command, cwd=folder, check=False)  # it reports the categories that we left out

        patch.setenv("LOCPATH", folder)
        with postgres_server() as server:
            patch.delenv("LOCPATH")
            yield server


def create_table(database: Database, currency: str, column: str = "money") -> None:
    database.execute(f"alter database {database.name} set lc_monetary = '{currency}'")
    database.execute(f"create domain fee as money; create table t (id int primary key, price {column})")


@pytest.mark.parametrize(
    ("currency", "column", "value"),
    [("yen", "money", "1500"), ("dinar", "fee", "1500"), ("yen", "money[]", "'{1500}'")],
)
def test_capture_rejects_an_amount_unless_the_locale_has_two_decimals(
    database: Database, currency: str, column: str, value: str
) -> None:
    create_table(database, currency, column)
    database.execute("insert into t values (1, null)")
    with capture(database) as source:
        assert source.read(1)[0].value["after"] == {"id": 1, "price": None}
        database.execute(f"insert into t values (2, {value})")
        with pytest.raises(ConnectError, match=r"price .* lc_monetary .* numeric"):
            source.read(1)


@pytest.mark.parametrize(
    ("currency", "keys", "row"),
    [
        ("euro", {}, {"id": 1, "price": Decimal("1500.00")}),
        ("yen", {"column_exclude_list": "public.t.price"}, {"id": 1}),
    ],
)
def test_capture_accepts_two_decimals_or_an_excluded_amount(
    database: Database, currency: str, keys: dict[str, str], row: dict[str, object]
) -> None:
    create_table(database, currency)
    database.execute("insert into t values (1, 1500)")
    with capture(database, **keys) as source:
        assert source.read(1)[0].value["after"] == row


@pytest.mark.parametrize(("currency", "digits"), [("yen", "1.500"), ("dinar", "1.500,000")])
def test_the_sql_source_reads_an_amount_as_the_database_prints_it(
    database: Database, currency: str, digits: str
) -> None:
    create_table(database, currency)
    database.execute("insert into t values (1, 1500)")
    with source_of(database, "bulk") as source:
        (record,) = source.read(1)
    assert record.value["price"].strip("X ") == digits

    with sink_of(database, topics="t") as sink:
        sink.write(record.value | {"id": 2})
    assert database.execute("select price::numeric from t") == [(1500,)] * 2


@pytest.mark.parametrize(
    ("column", "value", "term"), [("money", "12.50", "price"), ("money[]", [12.5], "price[1]")]
)
def test_the_sink_reads_a_decimal_point_in_any_locale(
    database: Database, column: str, value: object, term: str
) -> None:
    create_table(database, "euro", column)
    with sink_of(database, topics="t") as sink:
        sink.write({"id": 1, "price": value})
    assert database.execute(f"select {term}::numeric from t") == [(Decimal("12.50"),)]


@pytest.mark.parametrize(
    ("currency", "fits", "is_rounded"), [("yen", "12", "12.5"), ("dinar", "1.125", "1.1255")]
)
def test_the_sink_does_not_round_a_typed_amount(
    database: Database, currency: str, fits: str, is_rounded: str
) -> None:
    create_table(database, currency)
    schema = Schema(Type.STRUCT, fields={"id": Schema(Type.INT32), "price": decimal_schema(4)})
    keys = {"value_converter_schemas_enable": True, "value_converter": "JsonConverter"}
    with sink_of(database, topics="t", **keys) as sink:
        sink.write({"id": 1, "price": round(Decimal(fits), 4)}, schema=schema)
        with pytest.raises(DataError, match="would round"):
            sink.write({"id": 2, "price": round(Decimal(is_rounded), 4)}, schema=schema)
    assert database.execute("select price::numeric from t") == [(Decimal(fits),)]

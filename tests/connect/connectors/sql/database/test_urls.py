from pathlib import Path

import pytest

from ottla.connect.connectors.sql.database.urls import parse_url


def test_jdbc_options_are_translated_to_libpq_options() -> None:
    address = parse_url(
        "jdbc:postgresql://a,[::1]:6/lab?user=u&password=p%26&ssl=true&targetServerType=master"
    )
    assert address.database == "lab"
    assert address.options == {
        "host": "a,::1",
        "port": "5432,6",
        "user": "u",
        "password": "p&",
        "sslmode": "verify-full",
        "target_session_attrs": "primary",
    }


def test_a_parsed_url_lists_the_files_it_uses() -> None:
    assert parse_url("postgresql://h/lab?sslkey=/k&sslrootcert=system").files == [Path("/k")]
    assert parse_url("sqlite:////data/lab.db").files == [Path("/data/lab.db")]


@pytest.mark.parametrize(
    "url",
    [
        "jdbc:postgresql://h/lab?passfile=/hush",
        "jdbc:postgresql://h/lab?socketFactory=hush",
        "jdbc:postgresql://h/lab?host=/hush",
        "jdbc:postgresql://%2Fhush/lab",
        "jdbc:postgresql://u:hush/x@h/lab",
        "jdbc:mysql://h/lab?local_infile=hush",
        "jdbc:sqlite:file:hush?mode=rwc",
        "jdbc:sqlite::memory:",
        "jdbc:oracle:thin:u/hush@h",
    ],
)
def test_a_url_that_could_access_files_or_code_is_rejected_without_exposing_its_values(url: str) -> None:
    with pytest.raises(ValueError, match=r"^(?!.*hush)"):
        parse_url(url)


@pytest.mark.parametrize(
    ("url", "mode"),
    [
        ("mysql://h/lab", "prefer"),
        ("mysql://h/lab?useSSL=false", "disable"),
        ("mysql://h/lab?useSSL=true", "require"),
        ("mysql://h/lab?useSSL=true&verifyServerCertificate=true", "verify-ca"),
        ("mysql://h/lab?sslMode=VERIFY_IDENTITY&useSSL=false", "verify-full"),
        ("mysql://h/lab?sslrootcert=/ca", "verify-full"),
        ("mariadb://h/lab?useSsl=true", "verify-full"),
        ("mariadb://h/lab?useSsl=true&trustServerCertificate=true", "require"),
        ("postgresql://h/lab?ssl", "verify-full"),
    ],
)
def test_tls_is_at_least_as_strict_as_with_the_jdbc_driver(url: str, mode: str) -> None:
    assert parse_url(f"jdbc:{url}").options["sslmode"] == mode


def test_harmless_options_are_reported_as_unused() -> None:
    address = parse_url("jdbc:mysql://h/lab?autoReconnect=true&serverTimezone=UTC")
    assert address.unused_options == ["autoReconnect in connection.url", "serverTimezone in connection.url"]

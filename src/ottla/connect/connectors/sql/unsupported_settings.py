"""Settings from Confluent's JDBC connectors that Ottla doesn't implement.

We reject a setting if ignoring it would affect data or security, unless its value is listed as ignored. The
rest, such as tuning options, don't need a rule, because unknown settings are ignored with a warning.
"""

from typing import Final

from ottla.config.key_rules import refused

_REFUSED: Final = {
    **refused("For TLS, add ?sslmode=verify-full&sslrootcert=FILE to connection.url.", "*ssl*", "*tls*"),
    **refused(
        "Put driver options in connection.url.",
        "connection.currentSchema",
        "connection.options",
        "connection.sessionVariables",
    ),
    "jdbc.credentials.provider.*": "Use connection.password with a config provider variable.",
}
SOURCE_IGNORED: Final = (
    "numeric.precision.mapping=false",
    "transaction.isolation.mode=default",
    "transaction.isolation.mode=read_committed",
)
SOURCE_REFUSED: Final = {
    **_REFUSED,
    "numeric.precision.mapping": "Use numeric.mapping=precision_only.",
    "query.masked": "Use query. To hide it, take it from a config provider.",
    "query.suffix": "Put conditions in query. batch.max.rows limits the number of rows per fetch.",
    "transaction.isolation.mode": "The source reads committed rows, and waits for open transactions.",
}
SINK_IGNORED: Final = ("replace.null.with.default=false", "date.timezone=utc")
SINK_REFUSED: Final = {
    **_REFUSED,
    "replace.null.with.default": "Use value.converter.replace.null.with.default.",
    "timestamp.fields.list": "Use the transformation TimestampConverter.",
    "string.output.value.column.name": "Use the transformation HoistField.",
    "date.timezone": "Dates are written unchanged, as with date.timezone=UTC.",
    **refused(
        "Use fields.whitelist, or the transformation ReplaceField.", "fields.blacklist", "field.*clude.list"
    ),
}

"""Settings from Debezium's connector that Ottla doesn't implement.

We reject a setting if ignoring it would affect data or security, unless its value is listed in `IGNORED`. The
rest, such as tuning options, don't need a rule, because unknown settings are ignored with a warning.
"""

from typing import Final

from ottla.config.key_rules import refused, renamed
from ottla.connect.api.java_worker import USE_JAVA

IGNORED: Final = (
    "database.history.*",
    "schema.history.*",
    "database.ssl=false",
    "provide.transaction.metadata=false",
    "skip.messages.without.change=false",
    "slot.drop.on.stop=false",
    "slot.drop_on_stop=false",
    "flush.lsn.source=true",
    "lsn.flush.mode=connector",
    "lsn.flush.mode=connector_and_driver",
    "include.schema.comments=false",
    "topic.delimiter=.",
    "topic.naming.strategy=io.debezium.schema.schematopicnamingstrategy",
    "topic.heartbeat.prefix=__debezium-heartbeat",
    "heartbeat.topics.prefix=__debezium-heartbeat",
    "truncate.handling.mode=skip",
    "signal.enabled.channels=source",
    "snapshot.query.mode=select_all",
    "money.fraction.digits=2",
    "source.struct.version=v2",
    "sourceinfo.struct.maker=io.debezium.connector.postgresql.postgressourceinfostructmaker",
    "openlineage.integration.enabled=false",
)
_FORMER_NAMES: Final = {
    "database.server.name": "topic.prefix",
    **{f"{kind}.whitelist": f"{kind}.include.list" for kind in ("schema", "table", "column")},
    **{f"{kind}.blacklist": f"{kind}.exclude.list" for kind in ("schema", "table", "column")},
    "sanitize.field.names": "field.name.adjustment.mode",
    "toasted.value.placeholder": "unavailable.value.placeholder",
}
REFUSED: Final = {
    **renamed(_FORMER_NAMES),
    **refused("For TLS, use database.sslmode and database.sslrootcert.", "*ssl*", "*tls*"),
    **refused(
        "Use column.exclude.list, column.mask.with.N.chars or column.truncate.to.N.chars.",
        "column.*",
        "*mask*",
    ),
    **refused(
        "Rename topics with the transformation RegexRouter.",
        "topic.delimiter",
        "topic.naming.strategy",
        "topic.heartbeat.*",
        "heartbeat.topics.prefix",
    ),
    **refused(
        "A restart would lose changes. Call pg_drop_replication_slot when you delete the connector.",
        "slot.drop.on.stop",
        "slot.drop_on_stop",
    ),
    "heartbeat.action.query": "The slot advances without this query, so you can remove it.",
    "replica.identity.autoset.values": "Run ALTER TABLE with REPLICA IDENTITY yourself.",
    "truncate.handling.mode": "Use skipped.operations=none.",
    **refused(
        "Set session parameters with ALTER ROLE.",
        "database.initial.statements",
        "database.options",
        "driver.options",
    ),
    **refused(
        USE_JAVA,
        "snapshot.select.statement.overrides*",
        "snapshot.include.collection.list",
        "snapshot.query.mode",
        "converters",
        "post.processors",
        "provide.transaction.metadata",
        "skip.messages.without.change",
        "column.propagate.source.type",
        "datatype.propagate.source.type",
        "include.schema.comments",
        "message.prefix.include.list",
        "money.fraction.digits",
        "source.struct.version",
        "sourceinfo.struct.maker",
        "slot.stream.params",
        "flush.lsn.source",
        "lsn.flush.mode",
        "signal.enabled.channels",
        "notification.enabled.channels",
        "openlineage.integration.enabled",
    ),
}

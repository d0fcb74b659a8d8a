"""Settings that Confluent's converters support but Ottla does not.

A setting is rejected if ignoring it would affect data or security, unless its value is listed as safe to
ignore. Other settings, such as tuning options, don't need a rule, because unknown keys are ignored with a
warning.
"""

from typing import Final

from ottla.config.key_rules import refused
from ottla.connect.api.java_worker import USE_JAVA

IGNORED: Final = (
    "schema.registry.ssl.*store.type",
    "schema.registry.ssl.protocol",
    "schema.registry.ssl.endpoint.identification.algorithm=https",
    "connect.meta.data=true",
    "use.schema.id=-1",
    "decimal.format=base64",
    "int.for.enums=false",
    "wrapper.for.nullables=false",
    "flatten.unions=false",
    "generalized.sum.type.support=false",
)
REFUSED: Final = {
    **refused("Use use.latest.version=true.", "use.schema.*", "use.latest.with.metadata"),
    "*ssl*": "Use schema.registry.ssl.truststore.* and schema.registry.ssl.keystore.*.",
    **refused(
        USE_JAVA,
        "rule.*",
        "*proxy.*",
        "context.name.strategy",
        "*.schema.id.serializer",
        "connect.meta.data",
        "decimal.format",
        "int.for.enums",
        "wrapper.for.nullables",
        "flatten.unions",
        "generalized.sum.type.support",
    ),
}

"""Settings from Confluent's HTTP sink that Ottla doesn't implement.

We reject a setting if ignoring it would affect data or security, unless its value is listed in `IGNORED`. The
rest, such as tuning options, don't need a rule, because unknown settings are ignored with a warning.
"""

from typing import Final

from ottla.config.key_rules import refused
from ottla.connect.api.java_worker import USE_JAVA
from ottla.connect.connectors.tls_config import JAVA_TLS_KEYS

IGNORED: Final = (
    *JAVA_TLS_KEYS,
    "https.host.verifier.enabled=true",
    "oauth2.jwt.enabled=false",
    "report.errors.as=error_string",
    "reporter.result.topic.value.format.schemas.enable=false",
    "reporter.error.topic.value.format.schemas.enable=false",
)
REFUSED: Final = {
    **refused(
        "For TLS, use https:// in http.api.url, ssl.truststore.location and ssl.keystore.location.",
        "*ssl*",
        "*tls*",
    ),
    "https.host.verifier.enabled": "Set ssl.endpoint.identification.algorithm to an empty string.",
    "regex.patterns": "Change values with a transformation, such as MaskField or a Python function.",
    "batch.key.pattern": "Records with the same URL share a batch. Put ${key} or ${topic} into http.api.url.",
    "oauth2.jwt.enabled": "To sign assertions, set oauth2.client.key.",
    "report.errors.as": "Read the report's status_code and response_content headers.",
    **refused(
        USE_JAVA,
        "oauth2.client.headers",
        "reporter.*.value.format.schemas.enable",
    ),
}

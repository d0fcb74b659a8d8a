"""Settings from Confluent's S3 sink that Ottla doesn't implement.

We reject a setting if ignoring it would affect data or security, unless its value is listed in `IGNORED`. The
rest, such as tuning options, don't need a rule, because unknown settings are ignored with a warning.
"""

from typing import Final

from ottla.config.key_rules import refused
from ottla.connect.api.java_worker import USE_JAVA

IGNORED: Final = (
    "s3.acl.canned=private",
    "s3.object.tagging=false",
    "s3.schema.partition.affix.type=none",
    "directory.delim=/",
    "file.delim=+",
    "filename.offset.zero.pad.width=10",
    "connect.meta.data=true",
    "enhanced.avro.schema.support=false",
)
REFUSED: Final = {
    **refused("For TLS, use https:// in store.url, and ssl.truststore.location.", "*ssl*", "*tls*"),
    **refused("For encryption, use s3.ssea.name and s3.sse.kms.key.id.", "s3.sse*", "*encrypt*"),
    "s3.credentials.provider.*": "Use aws.access.key.id, aws.sts.role.arn, or the worker's credentials.",
    "s3.acl.canned": "Use the bucket's policy and its object ownership.",
    **refused(
        USE_JAVA,
        "s3.object.tagging",
        "s3.schema.partition.affix.type",
        "directory.delim",
        "file.delim",
        "filename.offset.zero.pad.width",
        "connect.meta.data",
        "enhanced.avro.schema.support",
    ),
}

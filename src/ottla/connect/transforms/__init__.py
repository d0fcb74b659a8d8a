"""The built-in single message transforms (SMTs) and predicates.

They are registered under the same class names as Kafka's, and each transformation has its own module. Most
derive from `shared.key_or_value.KeyOrValue`, which gives them a `$Key` and a `$Value` variant. `HoistField`
is a short example to start with.
"""

from typing import Final

from ottla.connect.api.plugin import Plugin
from ottla.connect.transforms.cast import Cast
from ottla.connect.transforms.drop_headers import DropHeaders
from ottla.connect.transforms.extract_field import ExtractField
from ottla.connect.transforms.filter import Filter
from ottla.connect.transforms.flatten import Flatten
from ottla.connect.transforms.header_from import HeaderFrom
from ottla.connect.transforms.hoist_field import HoistField
from ottla.connect.transforms.insert_field import InsertField
from ottla.connect.transforms.insert_header import InsertHeader
from ottla.connect.transforms.mask_field import MaskField
from ottla.connect.transforms.predicates import HasHeaderKey, RecordIsTombstone, TopicNameMatches
from ottla.connect.transforms.regex_router import RegexRouter
from ottla.connect.transforms.replace_field import ReplaceField
from ottla.connect.transforms.set_schema_metadata import SetSchemaMetadata
from ottla.connect.transforms.shared.key_or_value import variants
from ottla.connect.transforms.timestamp_converter import TimestampConverter
from ottla.connect.transforms.timestamp_router import TimestampRouter
from ottla.connect.transforms.value_to_key import ValueToKey

PLUGINS: Final[list[type[Plugin]]] = [
    *variants(Cast),
    DropHeaders,
    *variants(ExtractField),
    Filter,
    *variants(Flatten),
    *variants(HeaderFrom),
    *variants(HoistField),
    *variants(InsertField),
    InsertHeader,
    *variants(MaskField),
    RegexRouter,
    *variants(ReplaceField),
    *variants(SetSchemaMetadata),
    *variants(TimestampConverter),
    TimestampRouter,
    ValueToKey,
    HasHeaderKey,
    RecordIsTombstone,
    TopicNameMatches,
]

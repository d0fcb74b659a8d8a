"""The compatibility rules for JSON Schemas, with their error messages."""

from typing import Final

from ottla.schemas.conflicts import Rule

_NEW_PROPERTY: Final = "Keep the type, and add a new optional property."
_LENIENT: Final = "set the subject's compatibilityPolicy to LENIENT"

TYPE: Final = Rule(
    "TYPE_CHANGED", "{writer} can write {type}, which {reader} does not allow.", _NEW_PROPERTY, _NEW_PROPERTY
)
VALUE: Final = Rule(
    "ENUM_ARRAY_NARROWED",
    "{writer} can write {value}, which {reader} does not list.",
    "Keep all values.",
    "Consumers of earlier versions would reject it. Add a new optional property instead.",
)
LIMIT: Final = Rule(
    "LIMIT_NARROWED",
    "{reader} requires {limit}, but {writer} does not.",
    "Keep the old limit, and check new data in the producer.",
    "Keep the old limit.",
)
REQUIRED: Final = Rule(
    "REQUIRED_ATTRIBUTE_ADDED",
    "{reader} requires this property, but {writer} can omit it.",
    "Make it optional. In a Python type, give the field a default.",
    "Keep it required.",
)
OPEN_WRITER: Final = Rule(
    "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL",
    "only {reader} declares this property. {writer} allows additional properties, so its data may contain "
    "this one with a different type.",
    f"If producers write only declared properties, {_LENIENT}. New subjects can start with "
    '"additionalProperties": false.',
    f"Keep the property, or {_LENIENT}.",
)
CLOSED_READER: Final = Rule(
    "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL",
    "{writer} can write this property, but {reader} allows only the properties that it declares.",
    "Keep it as an optional property.",
    f'First register a version without "additionalProperties": false, and {_LENIENT}.',
)
CLOSED: Final = Rule(
    "ADDITIONAL_PROPERTIES_REMOVED",
    "{writer} allows additional properties, but {reader} restricts them.",
    f"Keep allowing them, or {_LENIENT}.",
    f"Keep restricting them, or {_LENIENT}.",
)
AMBIGUOUS: Final = Rule(
    "ONE_OF_AMBIGUOUS",
    'data from {writer} can match several "oneOf" branches in {reader}, which makes it invalid.',
    'Use "anyOf", or give each branch a required property with its own "const".',
    f"Keep the branches unchanged, or {_LENIENT}.",
)
CHANGED: Final = Rule(
    "KEYWORD_CHANGED",
    "the keyword {keyword} in {reader} may reject data that {writer} allows.",
    "Keep it unchanged, relax it, or remove it.",
    "Keep it unchanged.",
)

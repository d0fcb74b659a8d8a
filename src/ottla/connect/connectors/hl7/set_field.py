"""The transformation that changes a field of an HL7 message."""

from ottla import __version__
from ottla.config.config_exception import ConfigException
from ottla.config.settings import setting
from ottla.connect.api.errors import ConnectError, DataError
from ottla.connect.api.records import Record, SourceRecord
from ottla.connect.api.transformation import Transformation
from ottla.connect.connectors.hl7.data_errors import as_data_error
from ottla.connect.connectors.hl7.patient_key import patient_ids
from ottla.connect.connectors.hl7.type_header import type_header
from ottla.schemas.hl7.editing import check_editable, with_copy, with_value
from ottla.schemas.hl7.json_form import as_message, to_json
from ottla.schemas.hl7.message import Message, parse_path
from ottla.schemas.hl7.omitted_indexes import misses_repetitions, misses_segments


class SetHl7Field(Transformation):
    """Sets a field in an HL7 v2 message. The message keeps its form, whether JSON, text or bytes."""

    class_name = "ottla.connect.SetHl7Field"
    plugin_version = __version__
    uses_key = False  # only a source's key is checked

    field: str = setting(check=check_editable, importance="HIGH")
    """The path of the part to replace: `PID-5` is the whole field, and `PID-5.1` is one component.

    `[*]` means every segment or repetition, as in `NK1[*]-2[*].1`. A path without an index rejects a message
    that has another value in a later segment or repetition.
    """
    value: str | None = setting(default=None, importance="HIGH")
    """The new text, which may be empty. Delimiters and backslashes in it are escaped."""
    value_from: str | None = setting(default=None, check=parse_path)
    """The path of a part to copy, with all its components. Use this instead of `value`. A smaller target,
    such as `PID-9.1`, receives only the first component."""
    keep_key: bool = False
    """Whether a source's record may keep a patient id as its key after that id is replaced in the message."""

    def __post_init__(self) -> None:
        if (self.value is None) == (self.value_from is None):
            raise ConfigException("Set either value or value.from.")

    def apply(self, record: Record) -> Record:
        if record.value is None:
            return record

        with as_data_error():
            original = as_message(record.value)
            original.check_whole()
            if self.value_from:
                message = with_copy(original, self.field, self.value_from)
            else:
                message = with_value(original, self.field, self.value or "")
            self._check_nothing_is_missed(message)
            if isinstance(record, SourceRecord) and not self.keep_key:
                self._check_key(record.key, original, message)

            new_type = type_header(message)
            headers = tuple(new_type if header.key == new_type.key else header for header in record.headers)
            if isinstance(record.value, bytes):
                return record.replace(value=message.to_bytes(), headers=headers)
            if isinstance(record.value, str):
                return record.replace(value=message.to_text(), headers=headers)
            return record.replace(value=to_json(message), value_schema=None, headers=headers)

    def _check_key(self, key: object, original: Message, edited: Message) -> None:
        """Raise if the key would leak a replaced id. A dead letter would too, so this isn't a DataError."""
        if key in patient_ids(original) and key not in patient_ids(edited):
            raise ConnectError(
                f"The record's key still holds the patient id that was replaced in {self.field}. To hide it, "
                "remove hl7.key.authority and set hl7.key.fallback=MSH-4. To keep it, set the "
                "transformation's keep.key=true."
            )

    def _check_nothing_is_missed(self, edited: Message) -> None:
        """Raise DataError if an omitted index has left a value unchanged, which would leak past a mask."""
        if misses_segments(edited, self.field):
            kind, template = "segment", self.field.replace("-", "[{}]-")
        elif misses_repetitions(edited, self.field):
            kind, template = "repetition", self.field.replace(".", "[{}].", 1)
        else:
            return
        raise DataError(
            f"A later {kind} has another value for {self.field}. Write {template.format('*')} for all of "
            f"them, or {template.format(1)} for the first."
        )

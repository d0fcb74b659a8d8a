"""The `TimestampRouter` transformation."""

from ottla.config.settings import setting
from ottla.connect.api.errors import DataError
from ottla.connect.api.records import Record
from ottla.connect.api.transformation import Transformation
from ottla.connect.transforms.shared.key_or_value import PACKAGE
from ottla.connect.values.times import timestamp_at
from ottla.java.date_format import compile_pattern, format_date


class TimestampRouter(Transformation):
    """Renames a record's topic based on its original name and the record's timestamp, in UTC."""

    class_name = f"{PACKAGE}.TimestampRouter"
    uses_key = False

    topic_format: str = setting(default="${topic}-${timestamp}", importance="HIGH")
    """The new topic name, which can use the placeholders `${topic}` and `${timestamp}`."""
    timestamp_format: str = setting(default="yyyyMMdd", check=compile_pattern, importance="HIGH")
    """The pattern for `${timestamp}`, in Java's `SimpleDateFormat` syntax."""

    def __post_init__(self) -> None:
        self._pattern = compile_pattern(self.timestamp_format)

    def apply(self, record: Record) -> Record:
        if record.timestamp_ms is None:
            raise DataError(
                "Timestamp missing on record. A source must set timestamp_ms for TimestampRouter."
            )
        text = format_date(self._pattern, timestamp_at(record.timestamp_ms))
        return record.replace(
            topic=self.topic_format.replace("${topic}", record.topic).replace("${timestamp}", text)
        )

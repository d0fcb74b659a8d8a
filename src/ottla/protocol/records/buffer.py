"""The buffer types that can hold a record batch."""

Buffer = bytes | bytearray | memoryview

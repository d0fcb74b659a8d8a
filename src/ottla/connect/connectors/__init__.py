"""The built-in connectors.

`PLUGINS` lists the four that this module imports directly: Kafka's file source and file sink, `FolderSource`,
and `GeneratorSource` for test data. The rest live in subpackages, one for each protocol or kind of system,
such as `sql`, `postgres`, `http`, `hl7` and `fhir`.

To see how a connector is written, start with `generator.py` (a source) and `file_stream_sink.py` (a sink).
"""

from typing import Final

from ottla.connect.api.plugin import Plugin
from ottla.connect.connectors.file_stream_sink import FileStreamSink
from ottla.connect.connectors.file_stream_source import FileStreamSource
from ottla.connect.connectors.folder.source import FolderSource
from ottla.connect.connectors.generator import GeneratorSource

PLUGINS: Final[list[type[Plugin]]] = [FileStreamSink, FileStreamSource, FolderSource, GeneratorSource]

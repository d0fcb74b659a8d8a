"""The connectors that come with Ottla."""

from typing import Final

from ottla.connect.api.plugin import Plugin
from ottla.connect.connectors.file_stream_sink import FileStreamSink
from ottla.connect.connectors.file_stream_source import FileStreamSource
from ottla.connect.connectors.folder.source import FolderSource
from ottla.connect.connectors.generator import GeneratorSource

PLUGINS: Final[list[type[Plugin]]] = [FileStreamSink, FileStreamSource, FolderSource, GeneratorSource]

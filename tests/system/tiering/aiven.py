"""Aiven's plug-in, which provides remote storage for Apache Kafka."""

from pathlib import Path

from tests.support.oracle.apache_kafka import compiled
from tests.support.paths import ROOT

_PLUGIN = "io.aiven.kafka.tieredstorage"


def plugin_settings(store: Path) -> dict[str, str]:
    """Return settings for a directory, with which both systems start."""
    moved_class = compiled(Path(__file__).with_name("ByteBufferInputStream.java"))
    return {
        "remote.log.storage.system.enable": "true",
        "remote.log.metadata.manager.listener.name": "PLAINTEXT",
        "remote.log.storage.manager.class.name": f"{_PLUGIN}.RemoteStorageManager",
        "remote.log.storage.manager.class.path": f"{ROOT / 'build/peers/aiven'}/*:{moved_class}",
        "rsm.config.storage.backend.class": f"{_PLUGIN}.storage.filesystem.FileSystemStorage",
        "rsm.config.storage.root": str(store),
    }

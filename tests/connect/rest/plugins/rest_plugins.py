"""Plugins with secrets."""

from ottla.connect import ConfigException, Record, Secret, Source, SourceRecord, Transformation


class Lab(Source):
    host: str
    port: int = 2575
    pin: Secret
    topic: str = "lab"
    batch_size: int = 10

    def __post_init__(self) -> None:
        if self.pin.value.startswith("old"):
            raise ConfigException(f"The pin {self.pin.value} has expired.")

    def split(self, tasks_max: int) -> list[dict[str, str]]:
        return [{}] * tasks_max

    async def poll(self) -> list[SourceRecord]:
        """Send one record from each task."""
        partition = {"task": self.task.id}
        record = SourceRecord(
            topic=self.topic, value="a", source_partition=partition, source_offset={"at": 1}
        )
        return [] if self.task.offset(partition) else [record]


class Seal(Transformation):
    salt: Secret

    def apply(self, record: Record) -> Record:
        return record

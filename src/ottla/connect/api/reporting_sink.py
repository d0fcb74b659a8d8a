"""The base of sinks whose task writes the receiver's responses to topics, as Confluent's Reporter does."""

from dataclasses import field
from typing import Literal, NamedTuple

from ottla.config.settings import setting
from ottla.connect.api.connector import SelfReconnecting, Sink


class ReportTopic(NamedTuple):
    """The settings `reporter.result.topic.*` or `reporter.error.topic.*`. The name is empty if unused."""

    name: str
    partitions: int
    replication_factor: int | None
    value_format: str


class ReportingSink(Sink, SelfReconnecting):
    """A sink with one request per `write`, which sets `last_response` or raises `RejectedByReceiver`."""

    commits_each_write = True
    key_prefixes = ("reporter.producer.", "reporter.admin.")

    last_response: bytes = field(init=False, default=b"")
    behavior_on_error: Literal["fail", "log", "ignore"] | None = None
    """Whether a record that the server refuses fails the task. Default: `errors.tolerance` decides."""
    reporter_bootstrap_servers: list[str] = setting(default=[])
    """The brokers for reports. Default: those of the worker.

    `reporter.producer.*` and `reporter.admin.*` configure the clients.
    """
    reporter_result_topic_name: str | None = None
    """The topic for the responses to accepted records. An empty string turns these reports off.

    Default: `${connector}-success` if `reporter.bootstrap.servers` is set.
    """
    reporter_result_topic_partitions: int = setting(default=1, type="INT", at_least=1, importance="LOW")
    """The number of partitions for creating the result topic."""
    reporter_result_topic_replication_factor: int | None = setting(default=None, type="SHORT", at_least=-1)
    """The replication factor for creating the result topic. Default: 3, capped at the broker count."""
    reporter_result_topic_value_format: Literal["json", "string"] = "json"
    """Whether the value in the result topic is a JSON string, or plain text."""
    reporter_error_topic_name: str | None = None
    """The topic for the responses to refused records. An empty string turns these reports off.

    Default: `${connector}-error` if `reporter.bootstrap.servers` is set.
    """
    reporter_error_topic_partitions: int = setting(default=1, type="INT", at_least=1, importance="LOW")
    """The number of partitions for creating the error topic."""
    reporter_error_topic_replication_factor: int | None = setting(default=None, type="SHORT", at_least=-1)
    """The replication factor for creating the error topic. Default: 3, capped at the broker count."""
    reporter_error_topic_value_format: Literal["json", "string"] = "json"
    """Whether the value in the error topic is a JSON string, or plain text."""

    def report_topic(self, kind: Literal["result", "error"], connector: str) -> ReportTopic:
        name, *others = (getattr(self, f"reporter_{kind}_topic_{part}") for part in ReportTopic._fields)
        if name is None and self.reporter_bootstrap_servers:
            name = "${connector}-success" if kind == "result" else "${connector}-error"
        return ReportTopic((name or "").replace("${connector}", connector), *others)

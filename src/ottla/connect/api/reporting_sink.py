"""The base class for sinks that publish the receiver's responses to topics, like Confluent's Reporter."""

from dataclasses import field
from typing import Literal, NamedTuple

from ottla.config.settings import setting
from ottla.connect.api.connector import SelfReconnecting, Sink


class ReportTopic(NamedTuple):
    """The `reporter.result.topic.*` or `reporter.error.topic.*` settings.

    An empty topic name disables these reports.
    """

    name: str
    partitions: int
    replication_factor: int | None
    value_format: str


class ReportingSink(Sink, SelfReconnecting):
    """A sink whose `write` sends one request, then sets `last_response` or raises `RejectedByReceiver`."""

    commits_each_write = True
    key_prefixes = ("reporter.producer.", "reporter.admin.")

    last_response: bytes = field(init=False, default=b"")
    behavior_on_error: Literal["fail", "log", "ignore"] | None = None
    """Whether the task fails when the server rejects a record. By default, `errors.tolerance` decides."""
    reporter_bootstrap_servers: list[str] = setting(default=[])
    """The brokers that reports are written to. Default: the worker's brokers.

    `reporter.producer.*` and `reporter.admin.*` configure the clients.
    """
    reporter_result_topic_name: str | None = None
    """The topic that receives the responses to accepted records. An empty string disables these reports.

    Default: `${connector}-success` if `reporter.bootstrap.servers` is set.
    """
    reporter_result_topic_partitions: int = setting(default=1, type="INT", at_least=1, importance="LOW")
    """The number of partitions to create the result topic with."""
    reporter_result_topic_replication_factor: int | None = setting(default=None, type="SHORT", at_least=-1)
    """The replication factor to create the result topic with. Default: 3, capped at the broker count."""
    reporter_result_topic_value_format: Literal["json", "string"] = "json"
    """Whether values in the result topic are JSON strings or plain text."""
    reporter_error_topic_name: str | None = None
    """The topic that receives the responses to rejected records. An empty string disables these reports.

    Default: `${connector}-error` if `reporter.bootstrap.servers` is set.
    """
    reporter_error_topic_partitions: int = setting(default=1, type="INT", at_least=1, importance="LOW")
    """The number of partitions to create the error topic with."""
    reporter_error_topic_replication_factor: int | None = setting(default=None, type="SHORT", at_least=-1)
    """The replication factor to create the error topic with. Default: 3, capped at the broker count."""
    reporter_error_topic_value_format: Literal["json", "string"] = "json"
    """Whether values in the error topic are JSON strings or plain text."""

    def report_topic(self, kind: Literal["result", "error"], connector: str) -> ReportTopic:
        name, *others = (getattr(self, f"reporter_{kind}_topic_{part}") for part in ReportTopic._fields)
        if name is None and self.reporter_bootstrap_servers:
            name = "${connector}-success" if kind == "result" else "${connector}-error"
        return ReportTopic((name or "").replace("${connector}", connector), *others)

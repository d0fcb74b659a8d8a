"""Counts one topic's produce and fetch traffic on a broker (Kafka's `BrokerTopicMetrics`)."""


class TopicTraffic:
    """Totals since the broker started hosting the topic. A request counts once per partition."""

    __slots__ = (
        "bytes_in",
        "bytes_out",
        "deleted_jobs",
        "failed_fetches",
        "failed_produces",
        "fetches",
        "produces",
        "records_in",
    )

    def __init__(self) -> None:
        self.produces = self.failed_produces = self.records_in = self.bytes_in = 0
        self.fetches = self.failed_fetches = 0
        self.bytes_out = 0
        """Record bytes sent to consumers. Replication traffic isn't included."""
        self.deleted_jobs = 0
        """Offsets that share groups have skipped, because they were deleted before they were finished."""

    def plus(self, other: "TopicTraffic") -> "TopicTraffic":
        """Return a new object that holds the sums of the counters in `self` and `other`."""
        total = TopicTraffic()
        for name in self.__slots__:
            setattr(total, name, getattr(self, name) + getattr(other, name))
        return total

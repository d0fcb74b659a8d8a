"""The settings that give an Ottla node Kafka's defaults. A comparison passes them to both kinds of node."""

KAFKA_DEFAULTS = {
    "log.flush.interval.messages": "9223372036854775807",
    "default.replication.factor": "1",
    "offsets.retention.minutes": "10080",
}

"""Generate the message classes of `ottla.protocol.wire` from the definitions in Apache Kafka's jars."""

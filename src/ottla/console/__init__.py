"""The web console: a client of any Kafka cluster that renders what `overview/` finds."""

"""Python versions of Java's parsers, formats and exceptions, so that the tools behave like Kafka's."""

"""Imitations of Java's parsers, formats and exceptions, which make the tools behave like Kafka's."""

"""Generates the table of Kafka's configuration definitions from the classes in its jars."""

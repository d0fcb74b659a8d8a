"""The command line: Ottla's own commands, and Kafka's tools."""

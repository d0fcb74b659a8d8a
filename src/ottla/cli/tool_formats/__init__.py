"""The formats of the arguments, files and output of Kafka's tools."""

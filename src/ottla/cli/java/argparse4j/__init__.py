"""Parses command lines and prints help like argparse4j, the library of Kafka's tools with subcommands."""

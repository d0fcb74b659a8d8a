"""Converters whose schemas are in a registry, under the names of Confluent's classes."""

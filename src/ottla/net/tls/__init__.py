"""Encryption with TLS: certificates, keys and protocol versions, by Kafka's `ssl.*` settings."""

"""Builds TLS, SASL, the authorizer and the audit log from a node's configuration."""

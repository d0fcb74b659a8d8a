"""The state machine of a registry: records change the state, and commands return records."""

"""The roles that a replica can have (KIP-595, KIP-996). Each module holds one role's state and logic."""

"""Sets up a new node's default configuration, directories and quorum."""

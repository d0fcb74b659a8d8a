"""`/metrics`, `/health` and `/ready` of a node. Imported at the first connection to their listener."""

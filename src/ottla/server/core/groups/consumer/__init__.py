"""Consumer groups: heartbeats of members, and the rebalances that they drive (KIP-848)."""

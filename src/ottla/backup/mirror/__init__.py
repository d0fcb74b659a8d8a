"""The mirror: a copy of a cluster's tiered storage, for use by the brokers at the recovery site."""

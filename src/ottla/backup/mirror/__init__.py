"""The mirror: a copy of the tiered storage of a cluster, which the brokers of the second site can use."""

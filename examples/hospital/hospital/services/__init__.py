"""The six services. Each one owns its data, and none of them imports another."""

"""The six services. Each owns its data, and none imports another."""

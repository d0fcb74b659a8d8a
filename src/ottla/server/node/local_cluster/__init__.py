"""`ottla start --nodes`: a cluster on this machine, for development."""

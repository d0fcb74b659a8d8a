"""The consumer without I/O: group membership, positions, fetch requests and fetched records."""

"""The group coordinator's pure core: groups of all types and their committed offsets."""

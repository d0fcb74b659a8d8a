"""APIs for groups and their committed offsets."""

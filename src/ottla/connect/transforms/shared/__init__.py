"""What several transformations have in common."""

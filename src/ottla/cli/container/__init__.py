"""Sets up a node in the container image, from its variables, files and volumes."""

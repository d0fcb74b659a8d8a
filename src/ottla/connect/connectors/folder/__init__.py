"""A source that reads all the files in a directory."""

"""The records of a topic for people: read without a group, decoded, masked and searched."""

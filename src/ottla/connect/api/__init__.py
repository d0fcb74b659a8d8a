"""What the author of a connector, converter or transformation uses."""

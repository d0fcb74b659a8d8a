"""A schema registry with Confluent's REST interface. `ottla.schemas` decides, and this does the I/O."""

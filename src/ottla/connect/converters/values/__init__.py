"""Connect's values as Java treats them. Converters and transformations share this."""

"""Client-side SASL mechanisms, implemented without I/O."""

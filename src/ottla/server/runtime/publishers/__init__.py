"""Apply new cluster metadata to the parts of a broker."""

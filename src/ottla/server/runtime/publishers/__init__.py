"""Applies new cluster metadata to a broker's configuration, partitions and coordinators."""

"""Tests in which real nodes with production settings lose their process, power, network or disk."""

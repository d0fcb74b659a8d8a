"""Tests for clusters whose logs have a production size and shape."""

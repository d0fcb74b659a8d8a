"""Simulates disaster recovery: a tiered cluster with a backup, a mirror and standbys is lost twice."""

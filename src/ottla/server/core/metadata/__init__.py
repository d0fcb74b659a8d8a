"""The metadata image, the replay of records that change it, and deltas between two images."""

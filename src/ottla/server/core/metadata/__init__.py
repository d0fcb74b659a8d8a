"""The cluster metadata, as every node rebuilds it from the metadata log.

A `MetadataImage` is an immutable view of the cluster at one log offset. `MetadataLoader` replays committed
batches to produce new images, and publishes each one with a `MetadataDelta` that describes what changed. Most
other modules define one part of the image, such as brokers, topics or ACLs, together with the functions that
apply its records.

Start with `image.py`, then read `replay.py` and `loader.py`.
"""

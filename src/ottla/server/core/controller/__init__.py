"""The active controller's pure core. It decides on every change of the cluster metadata."""

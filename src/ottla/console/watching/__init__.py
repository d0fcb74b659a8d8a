"""What the console knows of the cluster and of its services, for each user."""

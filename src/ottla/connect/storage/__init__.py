"""Configurations, offsets and statuses, in Kafka's three topics or on one worker."""

"""Code shared by Kafka's consumer group, share group and streams group tools."""

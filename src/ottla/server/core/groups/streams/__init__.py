"""Groups of Kafka Streams applications: the coordinator assigns tasks to their members (KIP-1071)."""

"""What Kafka's performance tests and verifiable clients have in common."""

"""Run Apache Kafka in tests, to compare it with Ottla."""

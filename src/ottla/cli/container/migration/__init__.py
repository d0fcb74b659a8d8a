"""Tells users who are migrating from another Kafka image which variables Ottla's image needs."""

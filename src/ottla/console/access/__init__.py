"""User authentication and the audit trail."""

"""Pure decisions of security: logins, principals and permissions."""

# The production deployments' own users and ACLs, which `ottla apply --prune` must not delete.
keep:
  - user admin
  - user connect
  - user console
  - user prometheus
  - user registry
  - ACLs of User:CN=backup
  - ACLs of User:connect
  - ACLs of User:prometheus
  - ACLs of User:registry

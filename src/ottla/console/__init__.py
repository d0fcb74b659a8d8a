"""The web console, which works as an ordinary client of any Kafka cluster.

Pages are rendered on the server from the data that `overview/` collects. Start with
`service.running_console`, which starts the console, and `routes`, which applies the rules shared by every
page. Each handler in `pages` receives a `ConsoleRequest`. `watching` polls the cluster on each user's behalf,
`rendering` turns the results into HTML, and `access` handles logins and the audit trail.
"""

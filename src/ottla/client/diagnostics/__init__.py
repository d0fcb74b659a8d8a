"""Client diagnostics: connection troubleshooting, the status endpoint, and telemetry for the brokers."""

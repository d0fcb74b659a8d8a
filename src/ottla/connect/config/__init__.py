"""Worker and connector configuration, and lookup of the plugins that it refers to.

Start with `WorkerConfig` for the worker's settings, and `connector_config` for the settings that all
connectors share. `configure_connector` turns stored properties into a connector instance.
"""

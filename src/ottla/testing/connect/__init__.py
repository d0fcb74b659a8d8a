"""Tools for testing connectors without a broker.

`SourceDriver` and `SinkDriver` run a connector's task under your test's control. `check_source` and
`check_sink` build on them to verify that a connector survives being stopped or killed. Import all four from
`ottla.testing`.
"""

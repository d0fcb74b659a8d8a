"""The registry's state machine: subjects, their versions, and their configuration.

Commands never change the state directly. They return a `change.SubjectChange`, whose records update the state
when they are applied. Start with `state.State` and `records`, and then read `registering.Registrar`.
`deleting` and `configuring` contain the other commands, and `lookup` contains the queries.
"""

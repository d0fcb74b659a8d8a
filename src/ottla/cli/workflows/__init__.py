"""The steps that several of Ottla's commands follow.

Read-only commands present their results with `Overview`, while commands that change something use
`Confirmation` to preview the change and ask first.
"""

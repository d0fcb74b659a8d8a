"""Handlers for the APIs that manage groups and their committed offsets.

Most of them authorize the request, translate it into a command for the group coordinator, and translate the
result back into a response. The group logic itself lives in `ottla.server.core.groups`.
"""

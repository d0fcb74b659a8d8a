"""Handlers for the APIs that manage groups and their committed offsets.

Most of them authorize the request, translate it into a command for the group coordinator, and translate the
result back into a response. The group logic itself lives in `ottla.server.core.groups`. Handling a
request without yielding to the event loop would be faster, but one client could then delay all the others.
"""

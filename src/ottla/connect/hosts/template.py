"""Imported by the process from which all children are forked. They start quickly, and share its memory."""

import gc

import ottla.client.admin
import ottla.client.consumer
import ottla.connect.hosts.child  # noqa: F401

gc.freeze()  # or the garbage collector of each child would copy these pages

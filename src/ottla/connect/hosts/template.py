"""Modules that the fork server preloads, so that its children start quickly and share memory.

Tasks don't use `uvloop`, although it is faster, because connectors would then run on a different event loop
than in their tests.
"""

import gc
import multiprocessing.popen_forkserver  # noqa: F401  # to receive the pipe

import ottla.client.admin
import ottla.client.consumer
import ottla.connect.hosts.child
import ottla.connect.tasks.sink.runner
import ottla.connect.tasks.source.runner  # noqa: F401
from ottla.host.signals import dump_stacks_on_sigquit

dump_stacks_on_sigquit()  # this is the only Ottla code that the fork server runs
gc.set_threshold(50_000)  # By default, the collector would scan each in-flight record several times
gc.freeze()  # otherwise each child's garbage collector would copy these pages

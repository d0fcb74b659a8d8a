"""A dedicated thread pool for decoding records.

Decoding can block on an unresponsive schema registry. If decoding ran in the default executor, it would block
authentication as well.
"""

import asyncio
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Final, ParamSpec, TypeVar

Arguments = ParamSpec("Arguments")
Result = TypeVar("Result")
_THREADS: Final = ThreadPoolExecutor(16, "ottla-records")


async def run_in_thread(
    work: Callable[Arguments, Result], *args: Arguments.args, **kwargs: Arguments.kwargs
) -> Result:
    return await asyncio.get_running_loop().run_in_executor(_THREADS, partial(work, *args, **kwargs))

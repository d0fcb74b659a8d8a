"""Reads annotations in user code, which may refer to classes imported only for type checking.

Since Python 3.14, such names don't need quotes (PEP 649), and `inspect` raises NameError for them by default.
"""

import inspect
import sys
from functools import partial

__all__ = ["get_annotations", "signature"]

if sys.version_info >= (3, 14):
    from annotationlib import Format

    get_annotations = partial(inspect.get_annotations, format=Format.FORWARDREF)
    signature = partial(inspect.signature, annotation_format=Format.FORWARDREF)
else:
    from inspect import get_annotations, signature

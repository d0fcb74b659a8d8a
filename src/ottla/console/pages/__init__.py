"""The console's pages, with one module per subject.

Each module lists its routes in `PAGES`, where `routes.all_pages` finds them automatically. To add a page, add
a module here and a template in `templates/`. A handler takes a `ConsoleRequest` and returns a response, and
must call `request.audit` before it changes anything. `transactions.py` is a short example.
"""

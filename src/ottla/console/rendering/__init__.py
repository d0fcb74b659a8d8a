"""Renders values as HTML and SVG, in English or Spanish.

Start with `templates.Templates`, which sets up Jinja. `language.Language` provides its translations and
formatting filters, and `listing` filters, sorts and paginates tables. `charts` and `graphs` compute the
geometry that the macros draw, while `contents` and `message_rows` prepare records for display.
"""

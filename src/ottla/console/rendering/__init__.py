"""Turns values into HTML and SVG, in English or Spanish."""

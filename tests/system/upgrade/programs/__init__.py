"""Users' programs, which `Site` runs with either release. They may only import Ottla's public API.

Each program takes the bootstrap servers as its first argument.
"""

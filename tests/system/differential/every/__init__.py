"""A valid, a borderline and an invalid request for every supported API and version.

Each function is named after its API and returns these three requests.
"""

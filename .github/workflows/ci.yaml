# The steps of .ci/run, in parallel jobs.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true

jobs:
  ci:
    name: ${{ matrix.steps }} (Python ${{ matrix.python }})
    runs-on: ubuntu-latest
    timeout-minutes: 70
    strategy:
      fail-fast: false
      matrix:
        include:
          - { python: "3.11", steps: oldest }
          - { python: "3.14", steps: newest }
          - { python: "3.13", steps: check }
          - { python: "3.13", steps: tools integration }
          - { python: "3.11", steps: budgets }
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-python@v6
        with:
          python-version: ${{ matrix.python }}
          cache: pip
          cache-dependency-path: requirements/lock.toml
      - run: .ci/run ${{ matrix.steps }}

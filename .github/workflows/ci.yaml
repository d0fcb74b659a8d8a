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
          - { python: "3.14", steps: newest }
          - { python: "3.13", steps: check }
          - { python: "3.13", steps: tools integration }
          - { python: "3.13", steps: budgets }
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-python@v6
        with:
          python-version: ${{ matrix.python }}
      - uses: mamba-org/setup-micromamba@v2
      - run: .ci/run ${{ matrix.steps }}

  oldest:
    name: oldest (Debian 12's Python)
    runs-on: ubuntu-latest
    timeout-minutes: 70
    container:
      image: debian:12
      options: --init
    steps:
      - run: apt-get update && apt-get install -y git make gcc python3-dev
      - uses: actions/checkout@v5
      - run: git config --global --add safe.directory '*' && .ci/run oldest

  macos:
    runs-on: macos-latest
    timeout-minutes: 70
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-python@v6
        with:
          python-version: "3.13"
      - name: Run a node, clients and Streams
        run: make test ARGS=tests/host
      - name: Run all quick tests, some of which still assume Linux
        run: ulimit -n 1024 && make test
        continue-on-error: true

  windows:
    runs-on: windows-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-python@v6
        with:
          python-version: "3.13"
      - run: python -m pip install --constraint constraints.txt ".[streams,server]" pytest
      - name: Run the tests that need no broker. The nightly runs the others under Wine
        run: python -m pytest --noconftest -o pythonpath= tests/system/windows/inside/without_broker.py

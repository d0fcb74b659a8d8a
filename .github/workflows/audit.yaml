# Look up known vulnerabilities of the pinned packages.
name: Audit

on:
  schedule:
    - cron: "43 3 * * 1"
  pull_request:
    paths: [constraints.txt, "requirements/*.txt"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  pip-audit:
    strategy:
      fail-fast: false
      matrix:
        file: [requirements/image.txt, constraints.txt]
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - run: pipx run pip-audit --no-deps --disable-pip --requirement ${{ matrix.file }}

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
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v5
      - run: pipx run pip-audit --no-deps --disable-pip --requirement ${{ matrix.file }}

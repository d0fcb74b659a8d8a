# The steps of .ci/run, in parallel jobs. Pull requests run a subset: see docs/development/ci.md.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  plan:
    runs-on: ubuntu-24.04
    outputs:
      steps: ${{ steps.plan.outputs.steps }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false, fetch-depth: 2 }
      # A pull request is checked out as a merge commit, whose first parent is the target branch.
      - id: plan
        run: |
          if [ "$GITHUB_EVENT_NAME" = pull_request ]; then
            shards=$(python3 -m tools.shards HEAD^) others='[]'
          else
            shards=$(python3 -m tools.shards) others='["oldest", "newest"]'
          fi
          steps=$(jq -c --argjson others "$others" \
            '["check", "quick", "budgets"] + $others + map("tools integration:" + .)' <<<"$shards")
          echo "steps=$steps" >>"$GITHUB_OUTPUT"

  debian:
    name: ${{ matrix.steps }}
    needs: plan
    runs-on: ubuntu-24.04
    timeout-minutes: 40
    strategy:
      fail-fast: false
      matrix:
        steps: ${{ fromJSON(needs.plan.outputs.steps) }}
    env:
      STEPS: ${{ matrix.steps }}
      CACHE_NAME: ${{ contains(matrix.steps, 'integration') && 'integration' || matrix.steps }}
      # A release must not trust a cache, and the other two jobs test a fresh machine.
      IS_CACHED: ${{ github.workflow == 'CI' && matrix.steps != 'oldest' && matrix.steps != 'newest' }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false, fetch-depth: 0 } # the upgrade tests run earlier releases
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
      - name: Cache downloads
        if: env.IS_CACHED == 'true'
        uses: actions/cache@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          path: |
            build/conda
            build/home
          key: downloads-${{ env.CACHE_NAME }}-${{ hashFiles('constraints.txt', '.ci/run', 'src/ottla/__init__.py', 'tools/kafka/pom.xml', 'tests/system/clients/*/go.sum', 'tests/system/clients/*/package-lock.json') }}
      - name: Cache compiled modules and type information
        if: env.IS_CACHED == 'true'
        uses: actions/cache@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          path: |
            build/compiled
            build/wide
            .mypy_cache
          key: build-${{ env.CACHE_NAME }}-${{ hashFiles('constraints.txt') }}-${{ github.sha }}
          restore-keys: build-${{ env.CACHE_NAME }}-${{ hashFiles('constraints.txt') }}-
      - run: xargs .ci/in-debian .ci/run <<<"$STEPS"
      - name: Let the cache action read the container's files
        run: sudo chown -R "$USER" .

  # The jobs above vary between pull requests, so make this one the required check.
  passed:
    if: always()
    needs: debian
    runs-on: ubuntu-24.04
    steps:
      - run: test "$RESULT" = success
        env:
          RESULT: ${{ needs.debian.result }}

  # These two have never run, so they don't gate a release.
  macos:
    if: github.workflow == 'CI'
    runs-on: macos-latest
    timeout-minutes: 70
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97 # v7.0.0
        with:
          python-version: "3.13"
      - run: make test
      - run: make check

  windows:
    if: github.workflow == 'CI'
    runs-on: windows-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97 # v7.0.0
        with:
          python-version: "3.13"
      - run: python -m pip install --constraint constraints.txt ".[streams,server]" pytest
      - name: Run the tests that need no broker. The weekly tests run the others under Wine
        run: python -m pytest --noconftest -o pythonpath= tests/system/windows/inside/without_broker.py

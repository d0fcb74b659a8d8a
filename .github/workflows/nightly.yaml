# All tests, including the slow ones, in the shards that tools/shards.py defines.
name: Nightly

on:
  schedule:
    - cron: "17 2 * * 1-6"
    - cron: "17 2 * * 0" # also runs the shard `weekly`
  workflow_dispatch:
  workflow_call:
    inputs:
      shards: { type: string, required: true, description: A JSON list of shard names }

permissions:
  contents: read

jobs:
  tests:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        shard: >-
          ${{ fromJSON(inputs.shards
          || github.event.schedule == '17 2 * * 1-6' && '["connect", "docs", "packages", "simulation", "system"]'
          || '["connect", "docs", "packages", "simulation", "system", "weekly"]') }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false, fetch-depth: 0 } # the upgrade tests run earlier releases
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
      - name: Allow user namespaces, which Wine and some tests need
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: docker build --tag ottla .
      - name: Start a Kubernetes cluster with the image
        if: matrix.shard == 'weekly'
        run: |
          # tests/docs/test_rolling_changes.py advertises the brokers' node ports at localhost.
          kind create cluster --kubeconfig /tmp/kubeconfig --config - <<'END'
          kind: Cluster
          apiVersion: kind.x-k8s.io/v1alpha4
          nodes:
            - role: control-plane
              extraPortMappings:
                - { containerPort: 30090, hostPort: 30090, listenAddress: 127.0.0.1 }
                - { containerPort: 30091, hostPort: 30091, listenAddress: 127.0.0.1 }
                - { containerPort: 30092, hostPort: 30092, listenAddress: 127.0.0.1 }
                - { containerPort: 30093, hostPort: 30093, listenAddress: 127.0.0.1 }
          END
          kind load docker-image ottla
      - run: .ci/in-debian .ci/run tools "nightly:$NAME"
        env:
          NAME: ${{ matrix.shard }}
          ENGINE: unix:///var/run/docker.sock
          IMAGES: built in this run, on the official base images
          KUBERNETES: ${{ matrix.shard == 'weekly' && '/tmp/kubeconfig' || '' }}
      - if: always()
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: journal-${{ matrix.shard }}
          path: build/journals
          overwrite: true
      - name: Keep the journal of a shard that didn't finish
        if: failure() || cancelled()
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: unfinished-${{ matrix.shard }}
          path: build/nightly*.jsonl
          if-no-files-found: ignore
          overwrite: true

  results:
    if: ${{ !cancelled() && !inputs.shards }}
    needs: tests
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with: { pattern: journal-*, merge-multiple: true, path: build/journals }
      - name: Merge the journals into a new results page
        run: python3 -m tools.docs.results build/journals
      - if: always()
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with: { name: test-results, path: build/test-results.md, overwrite: true }

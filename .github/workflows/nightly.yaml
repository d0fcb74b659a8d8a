# All tests, including the slow ones.
name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  nightly:
    runs-on: ubuntu-latest
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-python@v6
        with:
          python-version: "3.13"
      - uses: mamba-org/setup-micromamba@v2
      - name: Give Compose the name that the README uses
        run: sudo ln -sf /usr/libexec/docker/cli-plugins/docker-compose /usr/local/bin/
      - name: Let Wine come from Debian, and run in a namespace
        run: |
          sudo apt-get update && sudo apt-get install -y debian-archive-keyring
          sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - name: Start a Kubernetes that has the image
        run: |
          docker build --tag ottla .
          kind create cluster --kubeconfig "$RUNNER_TEMP/kubeconfig"
          kind load docker-image ottla
      - run: .ci/run tools nightly
        env:
          ENGINE: unix:///var/run/docker.sock
          IMAGES: built in this run, on the official base images
          KUBERNETES: ${{ runner.temp }}/kubeconfig
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: test-results
          path: docs/test-results.md

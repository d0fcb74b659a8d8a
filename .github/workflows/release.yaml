# A tag such as v0.3.0 builds all files, tests them, and then publishes them. A run by hand publishes nothing.
# The steps are in .ci/release. docs/development/releasing.md says which accounts the owner must connect.
name: Release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

env:
  TAG: ${{ github.ref_type == 'tag' && github.ref_name || '' }}
  OTTLA_REPOSITORY: ${{ github.server_url }}/${{ github.repository }}/blob/${{ github.ref_name }}
  REGISTRY: ${{ vars.IMAGE_REGISTRY }}
  IMAGE: ${{ vars.IMAGE_REGISTRY }}/${{ github.repository }}
  ENGINE: unix:///var/run/docker.sock

jobs:
  ci:
    uses: ./.github/workflows/ci.yaml # zizmor: ignore[self-repository] actionlint rejects `$/`

  weekly:
    uses: ./.github/workflows/nightly.yaml # zizmor: ignore[self-repository] as above
    with: { shards: '["weekly"]' }

  sources:
    runs-on: ubuntu-24.04
    steps:
      - run: ': "${REGISTRY:?Set the variable IMAGE_REGISTRY of the repository to the host of a container registry}"'
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - run: .ci/in-debian .ci/release sources
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with: { name: dist-sources, path: dist }

  wheels:
    needs: sources
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with: { name: dist-sources, path: dist }
      - run: .ci/in-debian .ci/release wheels
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: dist-wheels-${{ matrix.runner }}
          path: dist/*/*manylinux*.whl

  image:
    needs: sources
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - run: .ci/in-debian .ci/release image
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: dist-image-${{ matrix.runner }}
          path: dist

  chart:
    needs: image
    runs-on: ubuntu-24.04
    env:
      KUBERNETES: /tmp/kubeconfig
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with: { name: dist-image-ubuntu-24.04, path: build }
      - name: Start a Kubernetes that has the image
        run: |
          docker tag "$(docker load --quiet --input build/image/amd64.tar | sed 's/^Loaded image: //')" ottla
          kind create cluster --kubeconfig "$KUBERNETES"
          kind load docker-image ottla
      - run: .ci/in-debian .ci/release chart
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with: { name: dist-chart, path: dist }

  site:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
      - run: .ci/in-debian .ci/release site
      - uses: actions/upload-pages-artifact@fc324d3547104276b827a68afc52ff2a11cc49c9 # v5.0.0
        with: { path: dist/site, retention-days: 30 }

  publish-image-and-chart:
    if: github.event_name == 'push'
    needs: [ci, weekly, wheels, chart, site]
    runs-on: ubuntu-24.04
    permissions: { contents: read, packages: write }
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with: { pattern: dist-*, merge-multiple: true, path: dist }
      - run: docker login "$REGISTRY" --username "$USER_NAME" --password-stdin <<<"$PASSWORD"
        env:
          USER_NAME: ${{ vars.IMAGE_REGISTRY_USER || github.actor }}
          PASSWORD: ${{ secrets.IMAGE_REGISTRY_PASSWORD || github.token }}
      - run: .ci/release push

  publish-site:
    needs: publish-image-and-chart
    runs-on: ubuntu-24.04
    environment: github-pages
    permissions: { pages: write, id-token: write }
    steps:
      - uses: actions/deploy-pages@cd2ce8fcbc39b97be8ca5fce6e763baed58fa128 # v5.0.0

  # PyPI comes last, because it never accepts a version a second time.
  publish-packages:
    needs: publish-site
    runs-on: ubuntu-24.04
    environment: pypi
    permissions: { id-token: write }
    steps:
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with: { pattern: "dist-{sources,wheels-*}", merge-multiple: true, path: dist }
      - uses: pypa/gh-action-pypi-publish@release/v1 # zizmor: ignore[unpinned-uses] see the owner's steps
        with: { packages-dir: dist/python }

  announce:
    needs: publish-packages
    runs-on: ubuntu-24.04
    permissions: { contents: write }
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with: { pattern: "dist-{sources,wheels-*,chart}", merge-multiple: true, path: dist }
      - run: .ci/release announce
        env:
          GH_TOKEN: ${{ github.token }}

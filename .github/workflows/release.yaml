# A tag such as v0.1.0 publishes the wheels as a release of the repository, and the image in IMAGE_REGISTRY.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yaml

  wheels:
    needs: ci
    strategy:
      matrix:
        runner: [ubuntu-latest, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    steps:
      - uses: actions/checkout@v5
      - name: Build a manylinux wheel for each version of Python, as pyproject.toml says
        run: pipx run 'cibuildwheel~=4.4' --output-dir dist
      - name: Check that the tag names the version of the code
        run: ls dist/ottla-"${GITHUB_REF_NAME#v}"-cp3*.whl
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.runner }}
          path: dist

  release:
    needs: wheels
    runs-on: ubuntu-latest
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
      - uses: actions/download-artifact@v4
        with:
          path: dist
          merge-multiple: true
      - run: pipx run build --sdist --outdir dist
      - run: gh release create "$GITHUB_REF_NAME" dist/* --verify-tag --generate-notes
        env:
          GH_TOKEN: ${{ github.token }}

  image:
    needs: release
    runs-on: ubuntu-latest
    permissions:
      contents: read
      packages: write
    env:
      REGISTRY: ${{ vars.IMAGE_REGISTRY }}
    steps:
      - uses: actions/checkout@v5
      - name: Build and push the image
        env:
          USER_NAME: ${{ vars.IMAGE_REGISTRY_USER || github.actor }}
          PASSWORD: ${{ secrets.IMAGE_REGISTRY_PASSWORD || github.token }}
        run: |
          : "${REGISTRY:?Set the variable IMAGE_REGISTRY of the repository to the host of a container registry}"
          image="$REGISTRY/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}"
          docker build --tag "$image" .
          docker login "$REGISTRY" --username "$USER_NAME" --password-stdin <<<"$PASSWORD"
          docker push "$image"

# A tag such as v0.1.0 publishes the wheel as a release of the repository, and the image in IMAGE_REGISTRY.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yaml

  wheel:
    needs: ci
    runs-on: ubuntu-latest
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-python@v6
        with:
          python-version: "3.11"
      - run: make wheel
      - name: Check that the tag names the version of the code
        run: test -f "dist/ottla-${GITHUB_REF_NAME#v}-py3-none-any.whl"
      - run: gh release create "$GITHUB_REF_NAME" dist/* --verify-tag --generate-notes
        env:
          GH_TOKEN: ${{ github.token }}

  image:
    needs: wheel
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

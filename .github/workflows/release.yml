name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: deploy/release check "$GITHUB_REF_NAME"
      - name: Do not overwrite a finished release
        run: if gh release view "$GITHUB_REF_NAME"; then exit 1; fi
        env:
          GH_TOKEN: ${{ github.token }}

  test:
    needs: check
    uses: ./.github/workflows/ci.yml

  build:
    needs: check
    # Native runners, because deploy/packages runs the binary that it packs.
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 180
    # Buildah needs the privileges to create mounts.
    container:
      image: rust:1.95-bookworm
      options: --user root --privileged --volume /usr:/runner/usr
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - run: tests/setup images
      - run: deploy/release build target/publish
      - uses: actions/upload-artifact@v4
        with:
          name: build-${{ matrix.runner }}
          path: target/publish
          if-no-files-found: error

  publish:
    needs: [test, build]
    runs-on: ubuntu-latest
    timeout-minutes: 60
    permissions:
      contents: read
      packages: write
      id-token: write # for keyless signing
    container:
      image: rust:1.95-bookworm
      options: --user root --privileged
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      # With micromamba, tests/setup downloads Helm, Syft and Cosign instead of compiling them.
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: tests/setup release
      - uses: actions/download-artifact@v4
        with:
          pattern: build-*
          merge-multiple: true
          path: target/publish
      - run: deploy/release publish target/publish
        env:
          REGISTRY_USER: ${{ github.actor }}
          REGISTRY_PASSWORD: ${{ github.token }}
      - uses: actions/upload-artifact@v4
        with:
          name: files
          path: target/publish/files
          if-no-files-found: error

  # A separate job, so that no build tool runs with the permission to write to the repository.
  announce:
    needs: publish
    runs-on: ubuntu-latest
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: files
      - run: gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes --title "Gantry ${GITHUB_REF_NAME#v}" ./*
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}

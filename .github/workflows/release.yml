# Builds the release files of a tag, takes a lock with them, and keeps them as artifacts of the run.
# It publishes nothing.
# This workflow has been checked with actionlint, but has never run.
name: Release files

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

env:
  # The same in every workflow. A test of xtask checks that.
  RUST_VERSION: 1.100.1

jobs:
  dist:
    name: ${{ matrix.name }}
    strategy:
      fail-fast: false
      matrix:
        # Each job runs on the processor that it builds for, so that it can load its files.
        include:
          # Without a target, `dist` also builds the sdist, the crates and the npm package.
          - name: linux-x86_64
            os: ubuntu-24.04
            rust-targets: x86_64-unknown-linux-musl
            setup: dist-build
            targets: ""
            load: command wheel c npm
          - name: linux-aarch64
            os: ubuntu-24.04-arm
            rust-targets: aarch64-unknown-linux-musl aarch64-unknown-linux-gnu
            setup: dist-tools
            targets: aarch64-unknown-linux-gnu
            load: command wheel c
          - name: macos-aarch64
            os: macos-15
            rust-targets: aarch64-apple-darwin
            setup: dist-tools
            targets: aarch64-apple-darwin
            load: command wheel c
          - name: macos-x86_64
            os: macos-15-intel
            rust-targets: x86_64-apple-darwin
            setup: dist-tools
            targets: x86_64-apple-darwin
            load: command wheel c
          - name: windows
            os: windows-2025
            rust-targets: x86_64-pc-windows-msvc
            setup: dist-tools
            targets: x86_64-pc-windows-msvc
            load: wheel c
    runs-on: ${{ matrix.os }}
    timeout-minutes: 120
    defaults:
      run:
        shell: bash
    steps:
      - name: Keep line endings and symbolic links on Windows
        run: |
          git config --global core.autocrlf false
          git config --global core.symlinks true
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: rustup toolchain install --no-self-update "$RUST_VERSION" && rustup default "$RUST_VERSION"
      - run: rustup target add ${{ matrix.rust-targets }}
      - if: matrix.setup == 'dist-build'
        uses: mamba-org/setup-micromamba@v2
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: cargo xtask setup ${{ matrix.setup }}
      - run: cargo xtask dist ${{ matrix.targets }}
      - uses: actions/setup-python@v6
        with:
          python-version: "3.12"
      - name: Load the files, and take a lock
        run: python .github/scripts/load_and_lock.py target/dist ${{ matrix.load }}
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.name }}
          path: target/dist
          if-no-files-found: error

  # Packs the C client of every platform for NuGet, and writes one list of checksums.
  collect:
    needs: dist
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          merge-multiple: true
          path: target/dist
      - run: rustup toolchain install --no-self-update "$RUST_VERSION" && rustup default "$RUST_VERSION"
      - uses: mamba-org/setup-micromamba@v2
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: cargo xtask setup dist-build
      - run: cargo xtask dist nuget
      - uses: actions/setup-python@v6
        with:
          python-version: "3.12"
      - name: Load the package, and take a lock
        run: python .github/scripts/load_and_lock.py target/dist nuget
      - uses: actions/upload-artifact@v7
        with:
          name: release
          path: target/dist
          if-no-files-found: error

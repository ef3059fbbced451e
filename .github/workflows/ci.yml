# Runs .ci/run on each pull request and on each push to main.
name: ci

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true

jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
      - run: rustup toolchain install 1.100 --profile minimal --component clippy,rustfmt && rustup default 1.100
      # RocksDB comes from conda-forge.
      - uses: mamba-org/setup-micromamba@v2
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - uses: actions/setup-go@v5
        with:
          go-version: "1.27"
          cache: false
      # The scripts install packages only as root. The image has Chromium.
      - run: sudo apt-get update -qq && sudo apt-get install -y -qq --no-install-recommends libclang-dev prometheus
      - run: .ci/run

name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  ci:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      image: golang:1.27-bookworm # .ci/run needs root and Debian's packages
      options: --privileged --init --shm-size 1g # for network namespaces, traffic captures and Chromium
    env:
      GOTOOLCHAIN: auto # the image forbids downloading the toolchains that some tools need
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run

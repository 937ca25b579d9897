# This workflow passes actionlint (./dev workflows). It has not run on GitHub yet.
name: test

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      image: debian:12
      # The tests make namespaces and mount file systems, and somebody has to reap the servers that they kill.
      options: --privileged --init
    steps:
      - name: Install git and what a Debian host has besides
        run: apt-get update && apt-get install -y ca-certificates curl git iproute2 procps
      - uses: actions/checkout@v4
        with:
          # Some tests read the files of former releases.
          fetch-depth: 0
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: ./dev test
      - run: ./dev test-more
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs
          path: build/logs

name: Checks

on:
  pull_request:
  push:
    branches: [main]
  workflow_call:

permissions:
  contents: read

concurrency:
  group: checks-${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  make:
    name: make ${{ matrix.target }}
    strategy:
      fail-fast: false
      matrix:
        target: [check, test, test-expensive, test-system, test-oldest-servers, test-shipped-servers, test-long]
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          fetch-depth: 0 # the tests of upgrades run earlier commits
      - name: Take Valkey from the image that Compose runs, because Ubuntu cannot use Debian's backports
        if: matrix.target == 'test-shipped-servers'
        run: |
          container=$(docker create "$(yq .services.valkey.image compose.yaml)")
          sudo docker cp "$container:/usr/local/bin/valkey-server" /usr/local/bin
      # The Makefile installs what it needs.
      - run: make "$TARGET"
        env:
          TARGET: ${{ matrix.target }}

# Shows early which release of a library will break Tidings. It changes nothing in the repository.
name: Latest libraries

on:
  schedule:
    - cron: "17 4 * * 1"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: latest

jobs:
  latest:
    name: .ci/run with the latest libraries
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          fetch-depth: 0 # the tests of upgrades run earlier commits
      # Python and the tools in the dependency groups keep their limits.
      - name: Remove the upper limits
        run: >-
          sed -i -E '/^requires-python/b; /^\[dependency-groups\]/,/^\[/b; s/,<[0-9.]+//g'
          pyproject.toml clients/python/pyproject.toml
      - run: pipx run uv lock --upgrade
      - name: Restore the limits, which a test checks. The set-up installs what the lock file says
        run: git restore pyproject.toml clients/python/pyproject.toml
      - run: .ci/run

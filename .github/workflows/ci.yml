name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0    # the tests of upgrades run earlier releases from the history
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.14"
      - name: Run the checks and all tests, as root
        run: |
          sudo git config --system --add safe.directory "$PWD"
          sudo env CI=true PATH="$PATH:$CONDA/condabin" PYTHON=python3.14 .ci/run

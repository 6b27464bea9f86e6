name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  # tests/campaigns/jobs.py divides the work, and gives each job twice its recorded time.
  plan:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      matrix: ${{ steps.plan.outputs.matrix }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - id: plan
        run: |
          matrix=$(python3 -m tests.campaigns.jobs ci)
          echo "matrix=$matrix" >> "$GITHUB_OUTPUT"

  test:
    name: make ${{ matrix.words }}
    needs: plan
    strategy:
      fail-fast: false
      matrix: ${{ fromJSON(needs.plan.outputs.matrix) }}
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ matrix.minutes }}
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0    # the tests of upgrades run earlier releases from the history
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.14"
      - name: Run this part of .ci/run, as root
        run: |
          sudo git config --system --add safe.directory "$PWD"
          sudo env CI=true PATH="$PATH:$CONDA/condabin" PYTHON=python3.14 .ci/install
          read -ra words <<< "$WORDS"
          sudo env CI=true PATH="$PWD/build/programs:$PATH:$CONDA/condabin" PYTHON=python3.14 make "${words[@]}"
        env:
          WORDS: ${{ matrix.words }}
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: durations-${{ strategy.job-index }}-attempt-${{ github.run_attempt }}
          path: build/durations/

# Runs every proof on the newest commit of main. See docs/develop/campaigns.md.
name: Release check

on:
  schedule:
    - cron: "17 1 * * 6"
  workflow_dispatch:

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
          matrix=$(python3 -m tests.campaigns.jobs release-check)
          echo "matrix=$matrix" >> "$GITHUB_OUTPUT"

  check:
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
      - uses: actions/checkout@v6
        with:
          repository: ceph/s3-tests
          ref: 8f0ae7b404a3a2fcf7038bf1e6bf29544fe9b6a3
          path: build/s3-tests
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.14"
      - name: Install the programs that the campaigns need
        run: |
          sudo git config --system --add safe.directory "$PWD"
          sudo git config --system --add safe.directory "$PWD/.git"    # `make installs` clones it
          sudo git config --system --add safe.directory "$PWD/build/s3-tests"
          sudo apt-get update
          sudo make campaign-tools
      - name: Run these parts of the release check, as root
        run: sudo env CI=true PATH="$PATH:$CONDA/condabin" PYTHON=python3.14 make release-check S3TESTS=build/s3-tests PARTIAL=1 "$WORDS"
        env:
          WORDS: ${{ matrix.words }}
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: job-${{ strategy.job-index }}-attempt-${{ github.run_attempt }}
          path: campaign-results/

  # It passes only if every part has passed on this commit, and so also fails for a job that left no record.
  verdict:
    needs: check
    if: ${{ !cancelled() }}
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          pattern: job-*
          path: build/jobs
      - run: python3 -m tests.campaigns.merging build/jobs/*/*/
      # A repeated job that broke off has no result, so the record would show that of its earlier attempt.
      - name: Fail unless the last attempt of every job has succeeded
        if: needs.check.result != 'success'
        run: exit 1
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: release-check
          path: campaign-results/
          overwrite: true

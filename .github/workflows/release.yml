# Publishes a version tag to each destination that has credentials. See docs/develop/publishing.md.
name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/ci.yml

  # Each image is built and started on a machine of its own architecture.
  build:
    strategy:
      matrix:
        include:
          - {architecture: amd64, runner: ubuntu-24.04, target: dist}
          - {architecture: arm64, runner: ubuntu-24.04-arm, target: dist-images}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.14"
      - name: Compare the tag with the version
        run: |
          version=$(make -s version)
          if [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "::error::The tag is $GITHUB_REF_NAME, but this commit has version $version."
            exit 1
          fi
      - run: make "$TARGET"
        env:
          TARGET: ${{ matrix.target }}
          IMAGE: ${{ vars.IMAGE_REPOSITORY }}
      - uses: actions/upload-artifact@v7
        with:
          name: dist-${{ matrix.architecture }}
          path: dist/
          if-no-files-found: error

  # Only this job sees credentials, and it runs neither mys3d nor its dependencies.
  publish:
    needs: [test, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    environment: release
    strategy:
      fail-fast: false
      matrix:
        part: [python, images, chart]
    steps:
      - uses: actions/checkout@v6
        with:
          sparse-checkout: .ci
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          pattern: dist-*
          merge-multiple: true
          path: dist
      - if: matrix.part == 'python'
        run: pipx install twine==7.0.0
      - name: Publish, or skip without credentials
        run: .ci/publish "$PART" "${GITHUB_REF_NAME#v}"
        env:
          PART: ${{ matrix.part }}
          PYPI_TOKEN: ${{ matrix.part == 'python' && secrets.PYPI_TOKEN || '' }}
          REGISTRY_USERNAME: ${{ vars.REGISTRY_USERNAME }}
          REGISTRY_PASSWORD: ${{ matrix.part != 'python' && secrets.REGISTRY_PASSWORD || '' }}
          IMAGE_REPOSITORY: ${{ vars.IMAGE_REPOSITORY }}
          CHART_REPOSITORY: ${{ vars.CHART_REPOSITORY }}

name: Packages

on:
  push:
    tags: ['v*']

permissions:
  contents: read

jobs:
  packages:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container: debian:12
    strategy:
      fail-fast: false
      matrix:
        include:
          - name: archive-and-wheel
            command: ./dev package wheel
            files: |
              build/portable/packages/*.tar.gz
              build/portable/packages/*.whl
          - name: debian-packages
            command: ./dev package
            files: build/release/packages/*.deb
    steps:
      # The packages name their commit, which needs git.
      - name: Install git
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: ${{ matrix.command }}
      - uses: actions/upload-artifact@v6
        with:
          name: ${{ matrix.name }}
          path: ${{ matrix.files }}
          if-no-files-found: error

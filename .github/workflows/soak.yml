name: Soak

on:
  schedule:
    - cron: '17 2 * * 6'
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: soak-${{ github.ref }}

jobs:
  soak:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    container:
      image: debian:12
      # The checks make network namespaces and run containers. Their overlay mounts need a /tmp that isn't an overlay itself.
      options: --init --privileged --volume /tmp
    strategy:
      fail-fast: false
      matrix:
        part: [kills, fuzz, platforms, suites, long_run]
    steps:
      - name: Install git and the checks' tools
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git iproute2 rapidjson-dev
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      # The chart's rollouts begin with released commits.
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - name: Install cargo, which fetches librdkafka's source
        if: matrix.part == 'suites'
        run: |
          micromamba create -q -y -p /opt/rust --override-channels -c conda-forge rust
          ln -s /opt/rust/bin/cargo /opt/rust/bin/rustc /usr/local/bin
      - run: ./dev soak ${{ matrix.part }}
      # The inputs that crashed a fuzzer, and the long run's logs without its log segments.
      - if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: ${{ matrix.part }}
          path: |
            build/soak/fuzz/*/crashed
            build/soak/**/*.log
            !build/soak/**/0000*.log
          if-no-files-found: ignore

name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  # Each change gets the checks of .ci/run. The nightly run, or one started by hand, searches for new bugs with .ci/search.
  # Its parts are separate jobs, because together they may take longer than one job can.
  plan:
    runs-on: ubuntu-24.04
    outputs:
      parts: ${{ steps.list.outputs.parts || '["checks"]' }}
    steps:
      - uses: actions/checkout@v4
      - id: list
        if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
        run: echo "parts=$(.ci/search --list | jq -Rnc '[inputs | split(" ")[0]]')" >>"$GITHUB_OUTPUT"
  test:
    needs: plan
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.plan.outputs.parts) }}
    runs-on: ubuntu-24.04
    # The scripts install Debian's packages, and the tests create network namespaces and loop devices.
    container:
      image: golang:1.26-bookworm
      options: --privileged
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the compatibility checks build earlier releases
      - name: Install Node.js and the tools that the scripts use
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          apt-get -qq update
          apt-get -qq install -y bzip2 e2fsprogs jq nodejs npm procps zstd
      - uses: mamba-org/setup-micromamba@v2
      - uses: actions/cache@v4
        with:
          path: |
            ~/.cache/go-build
            ~/.cache/raftfleet
            ~/.cache/staticcheck
            /go/pkg/mod
          key: go-${{ hashFiles('**/go.sum') }}-${{ github.sha }}
          restore-keys: go-${{ hashFiles('**/go.sum') }}-
      - name: Run the checks
        if: github.event_name == 'push' || github.event_name == 'pull_request'
        run: .ci/run
      - name: Search for bugs with fresh seeds
        if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
        run: |
          .ci/install
          .ci/search 60 ${{ matrix.part }}
  # This also checks the standard library of the newest Go 1.26, so the nightly run reports new advisories.
  vulnerabilities:
    runs-on: ubuntu-24.04
    container: golang:1.26-bookworm
    steps:
      - uses: actions/checkout@v4
      - run: go run golang.org/x/vuln/cmd/govulncheck@v1.10.0 ./...
        env:
          GOFLAGS: -buildvcs=false

# What a hosted runner can do. The whole gate, .ci/run, boots machines.
name: CI
on:
  pull_request:
  push:
    branches: [main]
  schedule:
  - cron: "17 4 * * 1" # vulnerabilities are also found in code that has not changed

permissions:
  contents: read

jobs:
  make:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        target: [test, demo, lint, test-portable, vuln]
    steps:
    - uses: actions/checkout@v5
      with:
        fetch-depth: 0 # tests build the released agents
        persist-credentials: false
    - uses: actions/setup-go@v6
      with:
        go-version: "1.26"
        check-latest: true
        cache-dependency-path: "**/go.sum"
    - run: make ${{ matrix.target }}

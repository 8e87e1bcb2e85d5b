# Searches with new seeds. A failed storm leaves its page, its schedule and its logs as an artifact.
name: Nightly
on:
  schedule:
  - cron: "43 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  search:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        target: [test-storms, fuzz]
    steps:
    - uses: actions/checkout@v5
      with:
        fetch-depth: 0 # storms build the released agents
        persist-credentials: false
    - uses: actions/setup-go@v6
      with:
        go-version: "1.26"
        check-latest: true
        cache-dependency-path: "**/go.sum"
    - if: matrix.target == 'test-storms'
      run: | # as root, for full and read-only disks
        first=$((GITHUB_RUN_NUMBER * 100 + 10000))
        sudo git config --system --add safe.directory "$PWD"
        sudo env "PATH=$PATH" make test-storms SEEDS="$first $((first + 23))"
    - if: matrix.target == 'fuzz'
      run: make fuzz
    - if: failure()
      run: sudo chown -R "$USER" .
    - if: failure()
      uses: actions/upload-artifact@v4
      with:
        name: ${{ matrix.target }}
        path: |
          out/storm
          **/testdata/fuzz

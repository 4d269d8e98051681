name: release stage
on:
  schedule:
    - cron: "17 3 * * 0" # every Sunday, 03:17 UTC
  workflow_dispatch:
jobs:
  release:
    strategy:
      fail-fast: false
      matrix:
        # The parts of .ci/run, except `windows`. That one needs Wine, and test.yml has a real Windows.
        part: [installs, labs, all_labs, grading, simulation, tools, soak, mac, zoo]
    runs-on: ubuntu-24.04
    timeout-minutes: 150 # after the limit of a stage in .ci/run
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # tests run earlier releases
      - uses: actions/setup-python@v7
        with:
          python-version: "3.15"
      - name: Allow the user namespaces of the grader's sandbox
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - run: make test-release PARTS=${{ matrix.part }}

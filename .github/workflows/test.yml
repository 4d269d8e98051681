name: test
on: [push, pull_request]
jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 50 # after the limit of a stage in .ci/run
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # tests run earlier releases
      - uses: actions/setup-python@v7
        with:
          python-version: "3.15"
      - name: Allow the user namespaces of the grader's sandbox
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - run: .ci/run
  macos:
    runs-on: macos-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # tests run earlier releases
      - uses: actions/setup-python@v7
        with:
          python-version: "3.15"
      - run: make test test-quick test-real
  windows:
    runs-on: windows-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version: "3.15"
      - run: python -m pip install -r requirements.txt
      - run: python -m pytest

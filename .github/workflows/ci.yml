name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  check-and-test:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    container:
      image: buildpack-deps:bookworm # .ci/run installs Debian packages, as root
      options: --init --shm-size 1g # tests kill processes, whose children must be reaped; Chromium needs shared memory
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the upgrade tests and the API check read earlier releases
          persist-credentials: false
      - name: Take ownership of the checkout, as git requires
        run: chown -R root .
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.work
          cache-dependency-path: "**/go.sum"
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - name: Install Java and Maven
        run: apt-get update -q && apt-get install -qy --no-install-recommends openjdk-17-jdk-headless maven
      - run: .ci/run

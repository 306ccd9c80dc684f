# Runs `make lint` and `make test` for each pull request. It gets no secret, and may only read the repository.
name: Check

on: pull_request

permissions:
  contents: read

concurrency:
  group: check-${{ github.ref }}
  cancel-in-progress: true

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: swift:6.3-bookworm
      # The tests create namespaces and cgroups. release.yml explains the volumes.
      options: --privileged --cgroupns host --init
      volumes:
        - /tmp
        - /var/tmp
        - /run
        - /var/cache/swarm-build
        - /dev:/dev
        - /usr/local/lib/android:/unused/android
        - /usr/share/dotnet:/unused/dotnet
    steps:
      - name: Free the disk space of the runner's unused tools
        run: find /unused -mindepth 2 -delete
      - name: Install make and Python, and let root use the runner's checkout
        run: |
          apt-get update -qq
          apt-get install -y -qq --no-install-recommends make python3
          git config --system --add safe.directory '*'
      - uses: actions/checkout@v5
        with: {persist-credentials: false}
      - run: make lint
      - run: make test

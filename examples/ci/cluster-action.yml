on: [push, pull_request]
jobs:
  cluster:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      - run: sudo apt-get update && sudo apt-get install --yes libvotequorum-dev
      - run: make my_daemon
      - uses: YOUR_ORGANIZATION/quorate@v0.2.0
        with:
          program: ./my_daemon --foreground
          scenario: partition.toml
      - uses: actions/upload-artifact@v7
        if: always()
        with: { name: cluster, path: quorate.xml }

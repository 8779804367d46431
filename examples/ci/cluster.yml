on: [push, pull_request]
env:
  QUORATE_URL: ${{ vars.QUORATE_URL }}
jobs:
  cluster:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      - run: sudo apt-get update && sudo apt-get install --yes libvotequorum-dev
      - run: cargo install --locked --root tools --git "$QUORATE_URL" quorate-cli
      - run: make my_daemon
      - run: tools/bin/quorate run --scenario partition.toml --stop-at-end --timeout 300 --junit quorate.xml -- ./my_daemon --foreground
      - uses: actions/upload-artifact@v7
        if: always()
        with: { name: cluster, path: quorate.xml }

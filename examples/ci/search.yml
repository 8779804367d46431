on:
  schedule: [{ cron: "0 20 * * *" }]
jobs:
  cluster:
    runs-on: ubuntu-latest
    strategy:
      fail-fast: false
      matrix: { job: [1, 2, 3, 4] }
    steps:
      - uses: actions/checkout@v7
      - run: sudo apt-get update && sudo apt-get install --yes libvotequorum-dev
      - run: make my_daemon
      - uses: YOUR_ORGANIZATION/quorate@v0.2.0
        with:
          program: ./my_daemon --foreground
          scenario: "cluster = { nodes = 3 }"
          search: --duration 5h --seed ${{ github.run_id }}
          shard: ${{ matrix.job }}/4
      - uses: actions/upload-artifact@v7
        if: always()
        with: { name: "finds-${{ matrix.job }}", path: finds, include-hidden-files: true }

version: 2
updates:
  - package-ecosystem: cargo
    directories: [/, /fuzz, /tests/loom, /tests/votequorum/rust-corosync, /tests/sim/virtual_time/runtimes/tokio, /examples/rust]
    schedule:
      interval: monthly
    groups:
      dependencies:
        patterns: ["*"]
  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly

version: 2
updates:
  - package-ecosystem: cargo
    directories: [/, /fuzz, /tests/dropin/loom, /tests/dropin/votequorum/rust-corosync, /tests/simulator/virtual_time/runtimes/tokio, /examples/rust]
    schedule:
      interval: monthly
    groups:
      dependencies:
        patterns: ["*"]
  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly

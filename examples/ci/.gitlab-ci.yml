cluster:
  image: rust:1-trixie
  script:
    - apt-get update && apt-get install --yes libvotequorum-dev
    - cargo install --locked --root tools --git "$QUORATE_URL" quorate-cli
    - make my_daemon
    - tools/bin/quorate run --scenario partition.toml --stop-at-end --timeout 300 --junit quorate.xml -- ./my_daemon --foreground
  artifacts:
    when: always
    reports:
      junit: quorate.xml

name: Fault in a client library
description: a program behaves differently with this project's library than with corosync's
labels: [library]
body:
  - type: textarea
    id: difference
    attributes:
      label: What does the program do with each library?
      description: >
        `LD_PRELOAD=/path/to/libvotequorum.so.8 program` runs it with this project's library, without installing that.
        docs/differences.md lists the intended differences.
    validations:
      required: true
  - type: textarea
    id: reproduction
    attributes:
      label: Reproduction
      description: A short C program if possible; otherwise the output of `strace -f -o trace program` with both libraries.
      render: C
  - type: input
    id: versions
    attributes:
      label: Versions
      description: "library, distribution, and `corosync -v`"
    validations:
      required: true

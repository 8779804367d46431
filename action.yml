name: Run in a simulated corosync cluster
description: Installs quorate, and runs a program on the nodes of a simulated corosync cluster
branding:
  icon: git-branch
  color: green

inputs:
  scenario:
    description: The cluster, its failures and the expected results, as a file or as text; without it, quorate is only installed
    required: false
  program:
    description: Shell command to run on node 1, such as "./my_daemon --foreground"
    required: false
  options:
    description: Further options of `quorate run`, separated by spaces
    default: --stop-at-end --timeout 300
  search:
    description: Options of `quorate search`, such as "--duration 5h"; with them, the action searches in place of one run
    required: false
  shard:
    description: The part of the search that this job makes, such as 3/20
    default: 1/1
  finds:
    description: Directory for the failures that the search finds; it tries those that are there first
    default: finds
  junit:
    description: File for the JUnit report
    default: quorate.xml
  version:
    description: A release of the action's repository, such as v0.1.1, or latest; by default the action's own version
    required: false

runs:
  using: composite
  steps:
    - name: Install quorate
      shell: bash
      env:
        VERSION: ${{ inputs.version }}
        REPOSITORY: ${{ github.action_repository }}
      run: |
        name=quorate-linux-$(uname -m).tar.gz
        # The context names no repository if a workflow uses the action from its own checkout.
        releases=$GITHUB_SERVER_URL/${REPOSITORY:-$GITHUB_REPOSITORY}/releases
        : "${VERSION:=v$(sed -n 's/^version = "\(.*\)"/\1/p' "$GITHUB_ACTION_PATH/Cargo.toml")}"
        case $VERSION in
          latest) from=$releases/latest/download ;;
          *) from=$releases/download/$VERSION ;;
        esac
        cd "$RUNNER_TEMP"
        curl --fail --silent --show-error --location --remote-name-all "$from/$name" "$from/$name.sha256"
        sha256sum --check "$name.sha256"
        mkdir -p quorate
        tar --extract --strip-components=1 --directory=quorate --file="$name"
        # The dynamic linker does not search this directory, so tests that link these libraries need a run path.
        sed -i 's/^Libs: -L${libdir}/& -Wl,--enable-new-dtags,-rpath,${libdir}/' quorate/lib/pkgconfig/*.pc
        echo "$RUNNER_TEMP/quorate/bin" >> "$GITHUB_PATH"
        echo "PKG_CONFIG_PATH=$RUNNER_TEMP/quorate/lib/pkgconfig:$PKG_CONFIG_PATH" >> "$GITHUB_ENV"
    - name: Run the scenario
      if: inputs.scenario != ''
      shell: bash
      env:
        SCENARIO: ${{ inputs.scenario }}
        PROGRAM: ${{ inputs.program }}
        OPTIONS: ${{ inputs.options }}
        SEARCH: ${{ inputs.search }}
        SHARD: ${{ inputs.shard }}
        FINDS: ${{ inputs.finds }}
        JUNIT: ${{ inputs.junit }}
      run: |
        if [ ! -e "$SCENARIO" ]; then
          # The files of a scenario from a descriptor are relative to the working directory.
          exec 3<<< "$SCENARIO"
          SCENARIO=/dev/fd/3
        fi
        if [ -n "$SEARCH" ]; then
          set -- search --shard "$SHARD" --finds "$FINDS" $SEARCH
        else
          set -- run $OPTIONS
        fi
        quorate "$@" --scenario "$SCENARIO" --junit "$JUNIT" ${PROGRAM:+-- sh -c "$PROGRAM"}

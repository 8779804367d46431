#!/bin/bash
# No output and no copy that others can read contains an inline totem.key.
# requires: ip
secret=$(printf 'Hush%.0s' {1..32})
with_key() { TOTEM="crypto_cipher: aes256;crypto_hash: sha256;$1" corosync_conf "${@:2}"; }
with_key "key: $secret" 1 2 3 > plain.conf

# reveals_nothing ARGUMENT...: neither form of the report, nor a readable scenario file, has the key.
reveals_nothing() {
    rm -rf rows
    (
        umask 022
        quorate check --other-machine --scenarios rows "$@" || :
        quorate check --other-machine --json "$@" || :
        test ! -d rows || find rows -type f -perm /044 -exec cat {} +
    ) &> out
    test -s out
    lacks Hush
}

case_key_on_wrong_line_is_hidden() {
    for line in "key: $secret;key: other$secret" "key : $secret" "kye: $secret" "Key: $secret" \
        "key = $secret" "key $secret" "key:;$secret" "key: ${secret:0:76};${secret:76}" "key: HushHush" \
        "passphrase: $secret" "key: {$secret" "# key: $secret" "key: $secret$secret$secret$secret$secret" \
        "key: Hush hush # ${secret//H/ H}" "interface {;key: $secret;}" "keyfile: $secret" \
        "token: 3000 key: $secret"; do
        with_key "$line" 1 2 3 > wrong.conf
        reveals_nothing wrong.conf
        reveals_nothing plain.conf --from wrong.conf
        reveals_nothing wrong.conf --from plain.conf
        quorate run --config wrong.conf --other-machine -- true &> out || :
        lacks Hush
    done
}

case_key_in_damaged_file_is_hidden() {
    tr '\n' '\r' < plain.conf > cr.conf
    tr '\n' ' ' < plain.conf > joined.conf
    sed 's/^totem/totme/' plain.conf > misspelt.conf
    for file in cr.conf joined.conf misspelt.conf; do
        reveals_nothing $file
        reveals_nothing plain.conf --from $file
    done
}

case_intermediate_file_keeps_key() {
    with_key "key: $secret" 1 2 3 4 5 6 7 > grown.conf
    reveals_nothing grown.conf --from plain.conf
    has "key: $secret" rows/stage-1.conf
}

case_kept_files_of_nodes_lack_key() {
    printf 'cluster = { config = "plain.conf", other_machine = true }\nprogram = [{ command = "corosync-quorumtool -s", private = ["/run"] }]\n' > private.toml
    for daemons in --pace=idle --real; do
        rm -rf kept
        passes quorate run -q $daemons --scenario private.toml --keep kept
        grep -rq 'key: placeholder' kept
        exits 1 grep -r Hush kept
    done
}

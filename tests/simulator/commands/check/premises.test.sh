#!/bin/bash
# `quorate check` says only what follows from the file.
export NODE='quorum_votes: 1;ring0_addr: 192.0.2.%'
encrypted_udpu='transport: udpu;crypto_cipher: aes256;crypto_hash: sha256'
accepted=0 refused=2

# versioned VERSION PORT [TOTEM]: prints a file with this config_version.
versioned() { TOTEM="config_version: $1;${3:-};interface {;linknumber: 0;mcastport: $2;}" corosync_conf 1 2 3; }

# check STATUS ARGUMENT...: leaves the report in one line.
check() {
    exits "$1" quorate check --other-machine "${@:2}"
    tr -s ' \n' ' ' < out > line
    mv line out
}

case_file_that_could_be_for_corosync_2_is_not_declared_so() {
    TOTEM=$encrypted_udpu corosync_conf 1 2 3 > either.conf
    check $refused either.conf
    has 'refuses it'
    has "1000 ms from corosync 2's default of token"
    lacks 'written for'
}

case_file_with_section_of_corosync_3_gets_no_word_of_corosync_2() {
    TOTEM=$encrypted_udpu SECTIONS='system {;sched_rr: no;}' corosync_conf 1 2 3 > third.conf
    check $refused third.conf
    lacks 'corosync 2'
}

case_short_watchdog_gets_advice_on_token_coefficient() {
    corosync_conf 1 2 3 > plain.conf
    check $accepted --watchdog 5s plain.conf
    has 'set totem.token_coefficient to 0'
}

case_version_without_room_for_stages_is_named_before_steps() {
    check $accepted <(versioned 5 5505) --from <(versioned 4 5405)
    grep 'config_version leaves no numbers.* 1\. .*stage-2.conf' out
}

case_version_that_has_not_risen_is_named_before_steps() {
    check $accepted <(versioned 4 5405 'token: 5000') --from <(versioned 4 5405)
    grep 'first set it to 5 in the new file.* 1\. ' out
}

case_udpu_gets_advice_to_change_to_knet_and_none_on_second_link() {
    TOTEM='transport: udpu' QUORUM='two_node: 1' corosync_conf 1 2 > udpu.conf
    check $accepted --json udpu.conf
    has 'change to knet'
    lacks ring1_addr
}

#!/bin/bash
# `quorate check` knows the keys that pcs 0.12, crmsh 5 and Proxmox VE 9 write into a new corosync.conf.
export NODE='ring0_addr: 192.0.2.%;ring1_addr: 198.51.100.%'
crypto='transport: knet;crypto_cipher: aes256;crypto_hash: sha256'
log='to_syslog: yes;to_logfile: yes;logfile: /var/log/cluster/corosync.log'
TOTEM="$crypto;cluster_uuid: 00112233445566778899aabbccddeeff" SECTIONS="logging {;$log;timestamp: on;}" \
    corosync_conf 1 2 3 > pcs.conf

has_no_notes() {
    passes quorate check --other-machine --strict --watchdog 60s --json "$1"
    python3 -c 'import json; assert not json.load(open("out"))["notes"]'
}

case_file_of_pcs_has_no_notes() {
    has_no_notes pcs.conf
}

case_file_of_crmsh_has_no_notes() {
    TOTEM="$crypto;token: 5000;join: 60;max_messages: 20;token_retransmits_before_loss_const: 10" \
        SECTIONS="logging {;$log;timestamp: hires;}" corosync_conf 1 2 3 > crmsh.conf
    has_no_notes crmsh.conf
}

case_file_of_proxmox_has_no_notes() {
    TOTEM='config_version: 3;ip_version: ipv4-6;link_mode: passive;secauth: on;token_coefficient: 125;interface {;linknumber: 0;}' \
        SECTIONS='logging {;to_syslog: yes;debug: off;}' NODE="$NODE;quorum_votes: 1" corosync_conf 1 2 3 > proxmox.conf
    has_no_notes proxmox.conf
}

case_new_cluster_uuid_needs_only_reload() {
    grep -v cluster_uuid pcs.conf > old.conf
    passes quorate check --other-machine --json pcs.conf --from old.conf
    python3 -c 'import json; assert json.load(open("out"))["edit"]["procedure"] == "reload"'
}

case_misspelt_cluster_uuid_gets_hint() {
    sed s/cluster_uuid/cluster_uid/ pcs.conf > misspelt.conf
    passes quorate check --other-machine --json misspelt.conf
    has 'totem.cluster_uuid was probably meant'
}

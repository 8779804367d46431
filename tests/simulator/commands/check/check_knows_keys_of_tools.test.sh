#!/bin/bash
# The files have the keys that pcs 0.12, crmsh 5 and Proxmox VE 9 write into a new cluster's corosync.conf.
# conf TOTEM LOGGING [NODE]: prints a file with these lines, which semicolons separate.
conf() {
    {
        echo "totem {;version: 2;cluster_name: shop;$1;};logging {;to_syslog: yes;$2;}"
        echo 'quorum {;provider: corosync_votequorum;};nodelist {'
        for n in 1 2 3; do echo "node {;name: n$n;nodeid: $n;ring0_addr: 192.0.2.$n;ring1_addr: 198.51.100.$n;$3;}"; done
        echo '}'
    } | tr ';' '\n'
}
crypto='transport: knet;crypto_cipher: aes256;crypto_hash: sha256'
log='to_logfile: yes;logfile: /var/log/cluster/corosync.log'
conf "$crypto;cluster_uuid: 00112233445566778899aabbccddeeff" "$log;timestamp: on" > pcs.conf
conf "$crypto;token: 5000;join: 60;max_messages: 20;token_retransmits_before_loss_const: 10" \
    "$log;timestamp: hires" > crmsh.conf
conf 'config_version: 3;ip_version: ipv4-6;link_mode: passive;secauth: on;token_coefficient: 125;interface {;linknumber: 0;}' \
    'debug: off' 'quorum_votes: 1' > proxmox.conf
for tool in pcs crmsh proxmox; do
    exits 0 quorate check --other-machine --strict --watchdog 60s --json $tool.conf
    python3 -c 'import json; assert not json.load(open("out"))["notes"]'
done

grep -v cluster_uuid pcs.conf > old.conf
exits 0 quorate check --other-machine --json pcs.conf --from old.conf
python3 -c 'import json; assert json.load(open("out"))["edit"]["procedure"] == "reload"'

sed s/cluster_uuid/cluster_uid/ pcs.conf > misspelt.conf
exits 0 quorate check --other-machine --json misspelt.conf
has 'totem.cluster_uuid was probably meant'

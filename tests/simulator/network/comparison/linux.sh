#!/bin/sh
# linux.sh OPERATION NODE... builds and changes three nodes on a bridge, without Quorate. It runs in
# a history's directory, and in namespaces whose first process has the bridge.
set -e
case $1 in
bridge)
    ip link add switch type bridge mcast_snooping 0
    ip link set switch up
    nft 'table bridge faults { chain cuts {}; chain frames { type filter hook forward priority 0; jump cuts; }; }'
    ;;
filters)
    # The raw field is the address that a message of neighbour discovery concerns.
    own=0x20010db800000000000000000000000
    nft -f - << END
insert rule bridge faults frames arp saddr ip 192.0.2.1-192.0.2.3 arp daddr ip 192.0.2.1-192.0.2.3 accept
insert rule bridge faults frames ip6 saddr != 2001:db8::100 icmpv6 type { 135, 136 } @th,64,128 ${own}1-${own}3 accept
END
    ;;
power_on)
    unshare --net "$0" boot "$2" &
    echo $! > "process$2"
    ;;
boot)
    echo 0 > /proc/sys/net/ipv6/conf/default/accept_dad
    ip -batch - << END
link set lo up
link add eth0 address 02:00:00:00:00:0$2 type veth peer name port$2 mtu 9000 netns 1
link set eth0 up
address add 192.0.2.$2/24 dev eth0
address add 2001:db8::$2/64 dev eth0 nodad
END
    # The kernel drops unused entries only from a table as large as that of many runs at once.
    for family in ipv4 ipv6; do echo 3600 > /proc/sys/net/$family/neigh/eth0/gc_stale_time; done
    nsenter --net --target 1 ip link set "port$2" master switch up
    exec "$PLAYER" . "$2"
    ;;
power_off)
    ip link delete "port$2"
    kill -KILL "$(cat "process$2")"
    ;;
partition) nft "add rule bridge faults cuts iifname port$2 drop; add rule bridge faults cuts oifname port$2 drop" ;;
cut) nft "add rule bridge faults cuts iifname port$2 drop" ;;
heal) nft flush chain bridge faults cuts ;;
esac

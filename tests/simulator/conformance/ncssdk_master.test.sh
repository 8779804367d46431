#!/bin/bash
# libncssdk's master is the node with the highest address, which only corosync knows for a host name.
# requires: ip
quorate export sdk
cc -w -include ncssdk.h -include stdio.h -include stdlib.h -x c - -o master -rdynamic \
    -Isdk/include -Lsdk/lib -Wl,-rpath,"$PWD/sdk/lib" -lncssdk << 'EOF'
int getaddrinfo() { abort(); }

static void print(NCS_HANDLE handle, UINT32 epoch, UINT32 members, UINT32 failed, UINT32 master)
{
    printf("members %x master %x\n", members, master);
    fflush(stdout);
}

int main(void)
{
    NCS_HANDLE handle;

    return NCS_Register("master", print, &handle) != NCS_SUCCESS || pause();
}
EOF
printf '192.0.2.%s\n' '9 host1' '7 host2' '6 host3' '8 host4' '20 host5' > hosts
conf() { TOTEM='token: 1000;token_coefficient: 0' NODE='ring0_addr: host%' corosync_conf "$@"; }
conf 1 2 3 > three.conf

case_master_follows_addresses_without_name_server() {
    conf 1 2 3 4 > four.conf
    cat > names.toml << 'EOF'
cluster = { config = "three.conf", hosts = "hosts", other_machine = true }
program = [{ nodes = [2, 3], command = "exec ./master > master-$QUORATE_NODE" }]
step = [
    { check = "grep 'members 7 master 1' master-2 && grep 'members 7 master 1' master-3", within = "60s" },
    { reload = "four.conf" },
    { up = 4 },
    { check = "grep 'members f master 1' master-2 && grep 'members f master 1' master-3", within = "60s" },
    { kill = 1 },
    { check = "grep 'members e master 8' master-2 && grep 'members e master 8' master-3", within = "60s" },
]
EOF
    for daemons in --pace=idle --real; do
        rm -f master-?
        passes quorate run -q $daemons --scenario names.toml
    done
}

# cmap still publishes the address of the node's first join.
replaced_by() {
    conf 1 2 > two.conf
    sed "s/host3/$1/" three.conf > renumbered.conf
    cat > renumbered.toml << 'EOF'
cluster = { config = "three.conf", hosts = "hosts", other_machine = true }
program = [{ nodes = [2], command = "exec ./master > master-2" }]
step = [
    { check = "grep 'members 7 master 1' master-2", within = "60s" },
    { kill = 3 },
    { reload = "two.conf" },
    { reload = "renumbered.conf" },
    { up = 3 },
    { check = "tail -n 1 master-2 | grep 'members 7'", within = "60s" },
    { kill = 1 },
    { check = "grep 'members 6 master 4' master-2", within = "60s" },
]
EOF
    passes quorate run -q --scenario renumbered.toml
}
case_replaced_node_has_its_numeric_address() { replaced_by 192.0.2.20; }
case_replaced_node_has_the_address_of_its_host_name() { replaced_by host5; }

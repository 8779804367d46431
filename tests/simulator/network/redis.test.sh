#!/bin/bash
# The runs of examples/redis/README.md. `make check-long-redis` tries its search.
# requires: ip redis-server
quorate export sdk
cc "$SOURCE/examples/ncs_lock.c" -Isdk/include -Lsdk/lib -Wl,-rpath,"$PWD/sdk/lib" -lncssdk -o ncs_lock
PATH=$PWD:$PATH
cp "$SOURCE"/examples/redis/* .
cat redis.toml partition.toml > cut.toml

case_partition_loses_writes() {
    fails quorate run -q --scenario cut.toml
    has 'acknowledged writes are lost'
}

case_waiting_for_replicas_loses_nothing_and_repeats() {
    printf 'random = "seeded"\ndate = "2030-01-31T12:00:00Z"\n' | cat - cut.toml > seeded.toml
    REPLICAS=2 passes quorate run -q --scenario seeded.toml --check-determinism
}

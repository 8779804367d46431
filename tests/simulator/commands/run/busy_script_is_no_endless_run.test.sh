#!/bin/bash
# The script works for longer than the five real seconds after which a run can be reported.
(sleep 8; touch enough) &
echo 'cluster.nodes = 3' > three.toml
exits 0 quorate run -q --scenario three.toml -- sh -c 'until test -e enough; do quorate status > /dev/null || exit; done'
lacks 'may never end'

#!/bin/bash
# The simulated network agrees with recorded runs on plain Linux. `make check-long-network` tries new histories.
# requires: ip nft
recorded=$SOURCE/tests/simulator/network/comparison/recorded
passes python3 compare.py --recordings "$recorded" --no-linux
has "histories: $(find "$recorded" -name '*.json' | wc -l) equal;"

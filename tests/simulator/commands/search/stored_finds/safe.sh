#!/bin/sh
test ! -e "$QUORATE_SHARED_DIR/unsafe"

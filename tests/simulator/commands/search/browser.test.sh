#!/bin/bash
# The overview and the timeline of a find work in a browser; browser.js has the checks.
# requires: chromium
browse() {
    local flags=(--headless --disable-gpu --disable-quic --no-first-run --disable-background-networking --disable-component-update
        --disable-sync '--host-resolver-rules=MAP * ~NOTFOUND' "--user-data-dir=$PWD/browser" '--window-size=1200,600')
    [ $UID != 0 ] || flags+=(--no-sandbox)
    HOME=$PWD passes chromium "${flags[@]}" --virtual-time-budget=5000 --dump-dom "file://$PWD/$1"
}

cc -o replicated "$SOURCE"/examples/replicated/*.c -lcpg -lquorum
cat > s.toml << 'END'
cluster.nodes = 3
program = [{ command = 'echo "<img src=x>"; exec ./replicated $QUORATE_NODE_DIR $QUORATE_SHARED_DIR/history' }]
step = [{ partition = [[1], [2, 3]] }, { heal = true }, { check = "echo '<b>the cause'; false", within = "0s" }]
END
fails search --scenario s.toml --finds finds

browse finds/.report/index.html
for text in '1 find, 1 failing' '<pre>&lt;b&gt;the cause' '10 of 10 replays failed' '<code>quorate run --scenario finds/'; do
    has "$text"
done
link=$(sed -n 's/.*href="\([^"]*timeline.html\)".*/\1/p' out)
cat "finds/.report/$link" - <<< "<script>$(cat browser.js)</script>" > page.html
browse page.html
grep '<title>' out
has '<title>all checks passed'

# Chromium's window cannot be as narrow as a phone.
echo "<iframe width=390 height=560 srcdoc=\"$(sed 's/&/\&amp;/g; s/"/\&quot;/g' page.html)\"></iframe>" > phone.html
browse phone.html
has '<title>all checks passed'

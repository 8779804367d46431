#!/bin/bash
build locks 'exit(3)'
build queue 'exit(4)'
options=(--nodes 2 --runs 1 --steps 1 --operations partition --finds finds)
# Both searches of the locks have read the empty directory before the third search begins.
for job in 1 2; do
    JOB=$job search "${options[@]}" -- sh -c "touch began\$JOB; until test -e go; do :; done; exec ./locks" &> "out$job" &
    await test -e began$job
done
exits 123 search "${options[@]}" -- ./queue
touch go
wait
test "$(count_finds)" = 2
for text in '2 finds, 2 failing' 'ended with 3' 'ended with 4' 'from another search'; do
    has "$text" finds/.report/index.html
done

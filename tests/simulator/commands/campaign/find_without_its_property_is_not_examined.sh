#!/bin/bash
build daemon
for property in --invariant --check; do
    rm -rf finds
    exits 123 search --finds finds $property 'test -e fixed' -- ./daemon
    exits 0 search --finds finds --runs 0 --invariant true --junit report.xml -- ./daemon
    has "not examined: this search lacks the property 'test -e fixed'"
    lacks 'no longer fails'
    has 'lacks the property' report.xml
done

# The same command as another kind of property is examined at other moments.
rm -r finds
exits 123 search --finds finds --invariant 'test -e fixed' -- ./daemon
touch fixed
exits 0 search --finds finds --runs 0 --eventually 'test -e fixed' -- ./daemon
has 'lacks the property'

#!/bin/bash
build daemon
for property in --invariant --check; do
    rm -rf finds
    exits 123 search --finds finds $property 'test -e fixed' -- ./daemon
    exits 123 search --finds finds --runs 0 --invariant true --junit report.xml -- ./daemon
    has "it ran with its stored ${property#--} 'test -e fixed'"
    has '<failure' report.xml
done

# The same command as another kind of property is examined at other moments, and replaces nothing.
rm -r finds
echo 'test -e fixed' > rule.sh
exits 123 search --finds finds --invariant 'sh rule.sh' -- ./daemon
touch fixed
exits 0 search --finds finds --runs 0 --eventually 'sh rule.sh' -- ./daemon
has "it ran with its stored invariant"

mv rule.sh renamed.sh
exits 123 search --finds finds --runs 0 --junit report.xml -- ./daemon
has 'not examined'
has '<failure' report.xml
exits 0 search --finds finds --runs 0 --invariant 'sh renamed.sh' -- ./daemon
has "'sh renamed.sh' has replaced it"
exits 0 search --retry --runs 1 --scenario finds/* --invariant 'sh renamed.sh'
exits 0 quorate run --scenario finds/* --invariant 'sh renamed.sh'

# Another rule with the same tool replaces nothing, until the stored rule is retired.
for property in --invariant --check; do
    rm -r finds
    exits 123 search --finds finds $property 'test -e obsolete' -- ./daemon
    exits 123 search --finds finds --runs 0 $property 'test -e fixed' -- ./daemon
    has retire
    sed -i s/obsolete/fixed/ finds/*/scenario.toml
    exits 0 search --finds finds --runs 0 $property 'test -e fixed' -- ./daemon
done

# The upgrade step of CHANGELOG.md for commands/finds: a search judges stored finds by its own program and properties.
s#(--junit report.xml) -- ./listener$#\1 --scenario scenarios/journal.toml --invariant 'test -e corrected' -- ./listener strict#
# The directory also has the overview page.
s#diff -r written/finds#diff -r -x .report written/finds#

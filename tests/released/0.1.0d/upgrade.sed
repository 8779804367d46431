# The upgrade step of CHANGELOG.md for commands/finds: the program of a search replaces the stored one, with its arguments.
s#--junit report.xml -- ./listener$#& strict#
# The directory also has the overview page.
s#diff -r written/finds#diff -r -x .report written/finds#

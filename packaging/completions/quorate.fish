# The command prints the script, so that it always matches the command's options.
quorate completions fish | source

#compdef quorate
# The command prints the script, so that it always matches the command's options.
eval "$(quorate completions zsh)"
_quorate "$@"

# shellcheck shell=bash
# The polling loop of all shell suites.

# Repeats a command until it succeeds, and fails after the deadline. The command runs in this shell, so it can exit it.
await_state() { # SECONDS COMMAND…
  local deadline=$((SECONDS + $1))
  shift

  until "$@"; do
    ((SECONDS < deadline)) || return 1
    sleep 0.1
  done
}

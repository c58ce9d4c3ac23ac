#!/usr/bin/env bash
# Stops the nodes of start.sh. Returns when their processes have exited.
#
#   stop.sh [--kill] [NODE…]
#
#   --kill   kill the processes (SIGKILL); acknowledged records are on disk
#   NODE     1, 2 or 3: stop only these nodes
#
# STOP_TIMEOUT_S is the time limit of an orderly stop (30). Nodes that exceed it are killed, and the
# exit code is 1.
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/common.sh"

signal=TERM
nodes=()
for argument in "$@"; do
  case $argument in
    --kill) signal=KILL ;;
    -h | --help) sed -n '2,/^set -e/{/^#/s/^# \{0,1\}//p}' "${BASH_SOURCE[0]}"; exit 0 ;;
    -*) die "unknown option $argument; --help tells" ;;
    *) nodes+=("$argument") ;;
  esac
done
check_nodes

exit_code=0
running=()
for node in "${nodes[@]}"; do
  if pid=$(pid_of "$node"); then
    kill -s "$signal" "$pid" 2>/dev/null || true
    running+=("$node")
  else
    echo "node $node is not running"
  fi
done

has_ended() { ! pid_of "$1" >/dev/null; }

deadline=$((SECONDS + ${STOP_TIMEOUT_S:-30}))
for node in "${running[@]}"; do
  if ! await_state $((deadline - SECONDS)) has_ended "$node"; then
    echo "stop.sh: node $node did not stop in time and is killed; see $logs/node$node.log" >&2
    kill -s KILL "$(pid_of "$node")" 2>/dev/null || true
    await_state 60 has_ended "$node" || die "node $node still runs after SIGKILL"
    exit_code=1
  fi
  rm -f "$(pid_file "$node")"
  echo "node $node has stopped"
done
exit "$exit_code"

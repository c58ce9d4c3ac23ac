# Shared functions of start.sh and stop.sh.

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
top=$(cd "$here/../.." && pwd)
logs=$here/logs
data=$here/data
source "$top/tests/support/waiting.sh"

die() { echo "$(basename "$0"): $*" >&2; exit 1; }

pid_file() { echo "$logs/node$1.pid"; }

# Prints the process ID of node $1 if it is running. Ignores IDs that another program has reused.
pid_of() {
  local pid command
  pid=$(cat "$(pid_file "$1")" 2>/dev/null) || return 1
  # A process that has just exited has no command line.
  command=$({ tr '\0' ' ' <"/proc/$pid/cmdline"; } 2>/dev/null) || return 1
  [[ $command == *"node$1.properties"* ]] && echo "$pid"
}

# The nodes of the command line, or all nodes.
check_nodes() {
  [[ ${#nodes[@]} -gt 0 ]] || nodes=(1 2 3)
  local node
  for node in "${nodes[@]}"; do
    [[ $node =~ ^[123]$ ]] || die "there is no node $node; the nodes are 1, 2 and 3"
  done
}

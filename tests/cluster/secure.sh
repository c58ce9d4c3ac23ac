#!/usr/bin/env bash
# Runs the commands of docs/security.md that turn an open broker into a closed cluster, exactly as they are written, and
# checks the result. They use fixed ports, so they run in a network namespace of their own (needs root and `ip`).
# The last line is `N passed, N failed`. CHRONIK_BIN selects another binary than target/release/chronik-server.
set -uo pipefail

top=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
if [[ -z ${IN_NAMESPACE:-} ]]; then
  IN_NAMESPACE=1 exec unshare --net "${BASH_SOURCE[0]}"
fi
ip link set lo up
work=$(mktemp -d "${TMPDIR:-/tmp}/secure.XXXXXX")
mkdir "$work/bin"
ln -s "$(realpath "${CHRONIK_BIN:-$top/target/release/chronik-server}")" "$work/bin/chronik"
export PATH=$work/bin:$PATH XDG_CONFIG_HOME=$work/config
cd "$work"

# The blocks of commands in the section, as one script.
section='/^## From an open broker/,/^## TLS/'
sed -n "$section{/^\`\`\`sh/,/^\`\`\`/{/^\`\`\`/d;p}}" "$top/docs/security.md" >commands
grep -q 'acl explain' commands || { echo "secure.sh: docs/security.md has no commands" >&2; exit 2; }

trap 'kill $(jobs -p) 2>/dev/null; wait; rm -rf "$work"' EXIT
passed=0 failed=0
check() { # what, command…
  local what=$1 output
  shift
  if output=$("$@" 2>&1); then
    passed=$((passed + 1)); echo "passed: $what"
  else
    failed=$((failed + 1)); echo "FAILED: $what"; tail -n 20 <<<"$output" | sed 's/^/    /'
  fi
}
fails_with() { # text, command…
  local text=$1 output
  shift
  output=$("$@" 2>&1) && { echo "it succeeded: $output"; return 1; }
  [[ $output == *"$text"* ]] || { echo "$output"; return 1; }
}
ann() { chronik -P closed -X sasl.username=ann "$@"; }

# Job control, as in the shell of a reader.
set -m
# Stops at the first command that fails.
trap 'touch failed_command' ERR
set -E
source ./commands >output 2>&1
trap - ERR
check "every command succeeds" eval '[[ ! -e failed_command ]] || { grep -v ' INFO ' output; false; }'
check "the last one explains the right of ann" grep -q 'User:ann may read topic:orders: allow User:ann read topic:orders' output
check "three nodes are voters" eval '[[ $(chronik -P closed cluster voters -f json | grep -c "\"node\"") == 3 ]]'
check "ann writes" ann produce orders hello
check "ann reads" eval '[[ $(ann consume orders --all) == hello ]]'
check "ann has no other right" fails_with "not authorized" ann topic create payments
check "a wrong password is rejected" fails_with "login failed" chronik -P closed -X sasl.password=wrong topic list
check "clients without a login are rejected" fails_with "the listener uses TLS" chronik -b localhost:9092 --timeout 3s topic list
check "other hosts cannot join the cluster" fails_with "this node requires cluster.secret" env -u KAFKA_CLUSTER_SECRET timeout 5 chronik start \
  --data-dir node4 --override node.id=4 --override process.roles=broker --override controller.listener.names=CONTROLLER \
  --override controller.quorum.voters=1@localhost:19092,2@localhost:19093,3@localhost:19094 \
  --override listeners=PLAINTEXT://localhost:9099 --override admin.listener=127.0.0.1:9699
check "they are not part of it" eval '[[ $(chronik -P closed cluster status -f json | grep -c "\"roles\"") == 3 ]]'

printf '\n%d passed, %d failed\n' "$passed" "$failed"
[[ $failed == 0 ]]

#!/usr/bin/env bash
# Cluster test with the scripts that an operator uses: start, status, write, loss and return of a node, short
# benchmarks, stop. The last line is `N passed, N failed`. Needs the ports of start.sh, kcat and, for the
# benchmarks, kafka-python (from tests/clients, or from the interpreter in PYTHON).
set -uo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/common.sh"
cd "$top"

server=${CHRONIK_BIN:-$top/target/release/chronik-server}
python=${PYTHON:-${CLIENTS_CACHE:-$top/tests/clients/.cache}/python/bin/python}
[[ -x $python ]] || python=python3
bootstrap=127.0.0.1:9092,127.0.0.1:9093,127.0.0.1:9094
topic=cluster-check
passed=0
failed=0
trap '"$here/stop.sh" >/dev/null 2>&1' EXIT

check() { # what, command…
  local what=$1 output
  shift
  if output=$("$@" 2>&1); then
    passed=$((passed + 1))
    echo "passed: $what"
  else
    failed=$((failed + 1))
    echo "FAILED: $what"
    echo "$output" | tail -n 20 | sed 's/^/    /'
  fi
}

status() { "$server" cluster status --bootstrap "$bootstrap" --format json; }

holds_now() { state=$(status) && python3 -c "import json, sys; s = json.load(sys.stdin); sys.exit(not ($1))" <<<"$state"; }

# Waits up to 30 s until a Python expression about the cluster status `s` is true.
holds() {
  local state
  await_state 30 holds_now "$1" || { echo "$state"; return 1; }
}

# Each node has logged the text $2 $1 times since its start.
logged_by_each() {
  local node count
  for node in 1 2 3; do
    count=$(grep -cF "$2" "$logs/node$node.log")
    [[ $count == "$1" ]] || { echo "node $node has logged it $count times"; return 1; }
  done
}

# The leader of the metadata quorum has logged each follower, and each follower the leader.
metadata_is_replicated() {
  local leader node sent received
  leader=$(status | python3 -c "import json, sys; print(json.load(sys.stdin)['leader'])")
  for node in 1 2 3; do
    [[ $node != "$leader" ]] || continue
    sent="Metadata WAL replication configured follower=$node"
    received="WalReceiver configured for metadata replication leader=$leader"
    grep -qF "$sent" "$logs/node$leader.log" || { echo "node $leader has not logged: $sent"; return 1; }
    grep -qF "$received" "$logs/node$node.log" || { echo "node $node has not logged: $received"; return 1; }
  done
}

# Some node has logged a line that matches the pattern.
logged() { grep -qE "$1" "$logs"/node?.log; }

write() { seq "$1" "$2" | kcat -q -b "$bootstrap" -P -t "$topic" -p 0 -X acks=all -X enable.idempotence=true -X message.timeout.ms=30000; }

read_back() { # from which node, how many
  diff <(seq "$2") <(kcat -q -b "127.0.0.1:$1" -C -t "$topic" -p 0 -o beginning -e)
}

check "three nodes start" "$here/start.sh" --clean --override log.level=debug
check "each node creates a metadata log" logged_by_each 1 "Metadata WAL created (topic='__chronik_metadata', partition=0)"
check "a leader is elected" logged "became leader"
check "status: three active nodes, one leader" holds \
  "s['leader'] in (1, 2, 3) and [n['state'] for n in s['nodes']] == ['active'] * 3 and all(n['roles'] == ['broker', 'controller'] for n in s['nodes'])"
check "the leader replicates metadata to the followers" metadata_is_replicated
check "status as a table" "$server" cluster status --bootstrap "$bootstrap"
check "every node is ready" curl -fsS http://127.0.0.1:964{4,5,6}/readyz
check "records are written" write 1 1000
check "and read from another node" read_back 9093 1000
check "every partition is in sync" holds "s['partitions']['total'] > 0 and s['partitions']['under_replicated'] == 0"
check "node 2 is killed" "$here/stop.sh" --kill 2
check "records are written without it" write 1001 2000
check "the partition lacks a replica" holds "s['partitions']['under_replicated'] > 0"
check "node 2 starts again" "$here/start.sh" 2
check "and catches up" holds "s['partitions']['under_replicated'] == 0 and s['partitions']['offline'] == 0"
check "all records are there" read_back 9093 2000
check "100 topics in one request" "$python" tests/metadata_throughput.py --bootstrap "$bootstrap" --rounds 2
check "10 clients, one topic per request" "$python" tests/metadata_concurrency.py --bootstrap "$bootstrap" --clients 10 --topics 200 --rounds 1
check "topics are created on the fast path" logged "Leader creating topic 'metadata-bench-[^']*' via metadata WAL \(fast path\)"
check "the metadata log contains the topics" logged "Wrote CreateTopic\('metadata-bench-[^']*'\) to metadata WAL at offset [0-9]+"
check "the state machine contains the topics" logged "Applied CreateTopic\('metadata-bench-[^']*'\) to state machine"
check "the nodes stop in order" "$here/stop.sh"
check "and start again with their data" "$here/start.sh"
check "no node creates another metadata log" logged_by_each 0 "Metadata WAL created"
check "each node opens its metadata log" logged_by_each 1 "Metadata WAL opened (topic='__chronik_metadata', partition=0)"
check "all records are still there" read_back 9094 2000
check "the nodes stop" "$here/stop.sh"

printf '\n%d passed, %d failed\n' "$passed" "$failed"
[[ $failed == 0 ]]

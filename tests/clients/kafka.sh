#!/usr/bin/env bash
# Apache Kafka itself, one KRaft node on 127.0.0.1: the oracle of the client suites, the differential test and the bench.
#
#   kafka.sh install                      resolve Kafka's jars into the cache (does nothing when they are there)
#   kafka.sh format PORT DIR [key=value…] prepare a clean broker with its data in DIR/data
#   kafka.sh run DIR                      run the broker of DIR in the foreground, any number of times
#   kafka.sh start PORT DIR [key=value…]  both, in the background; returns when clients can connect
#   kafka.sh stop DIR                     stop the broker of DIR and wait for its end
#   kafka.sh classpath                    print the class path of the jars, for `java -cp`
#   kafka.sh tool CLASS [argument…]       run one of Kafka's command-line tools, for example org.apache.kafka.tools.TopicCommand
#
# DIR must be new or empty. PORT+1 is the controller's; CONTROLLER_PORT says another. KAFKA_HEAP_OPTS replaces -Xmx512m -XX:TieredStopAtLevel=1.
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
source "$here/../support/waiting.sh"
cache=${CLIENTS_CACHE:-$here/.cache}
lib=$cache/kafka/lib
start_timeout_s=60
stop_timeout_s=30
# The short-lived tools and a test broker gain more from a quick start than from the best code.
quick_jvm=(-XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Xshare:auto)
# As in Kafka's start script.
server_jvm=(-server -XX:+UseG1GC -XX:MaxGCPauseMillis=20 -XX:InitiatingHeapOccupancyPercent=35 -XX:+ExplicitGCInvokesConcurrent)

die() { echo "kafka.sh: $*" >&2; exit 1; }

need() { command -v "$1" >/dev/null || die "$1 is not installed: $2"; }

install() {
  need java "Java 25 or newer"
  local stamp=$cache/kafka/stamp want
  want=$(sha256sum <"$here/kafka/pom.xml")
  [[ -f $stamp && $(<"$stamp") == "$want" ]] && return
  need mvn "Apache Maven resolves Kafka's jars (Debian package maven)"
  rm -rf "$cache/kafka"
  mkdir -p "$lib"
  mvn -q -B -f "$here/kafka/pom.xml" dependency:copy-dependencies -DoutputDirectory="$lib" >&2
  echo "$want" >"$stamp"
}

log4j() { echo "-Dlog4j2.configurationFile=$here/kafka/log4j2.properties"; }

# CONTROLLERS lists the voters of a cluster with several nodes as id@host:port:directory, and CLUSTER_ID is its ID.
# SCRAM_USERS lists the first users, separated by spaces, as MECHANISM=[name=NAME,password=PASSWORD].
format() {
  (($# >= 2)) || die "usage: kafka.sh format PORT DIR [key=value…]"
  local port=$1 dir=$2 controller=${CONTROLLER_PORT:-$(($1 + 1))}
  shift 2
  install
  mkdir -p "$dir"
  [[ -z $(ls -A "$dir") ]] || die "$dir is not empty"
  dir=$(cd "$dir" && pwd)
  cat >"$dir/server.properties" <<PROPERTIES
process.roles=broker,controller
node.id=1
controller.quorum.bootstrap.servers=127.0.0.1:$controller
listeners=PLAINTEXT://127.0.0.1:$port,CONTROLLER://127.0.0.1:$controller
advertised.listeners=PLAINTEXT://127.0.0.1:$port
controller.listener.names=CONTROLLER
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT
log.dirs=$dir/data
offsets.topic.replication.factor=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
PROPERTIES
  # Later lines win in a properties file, so an override replaces what stands above.
  printf '%s\n' "$@" >>"$dir/server.properties"
  local voters=(--standalone)
  [[ -z ${CONTROLLERS:-} ]] || voters=(--initial-controllers "$CONTROLLERS")
  local users
  read -ra users <<<"${SCRAM_USERS:-}"
  java "${quick_jvm[@]}" "$(log4j)" -cp "$lib/*" kafka.tools.StorageTool \
    format "${voters[@]}" "${users[@]/#/--add-scram=}" --cluster-id="${CLUSTER_ID:-$(new_id)}" --config "$dir/server.properties" >"$dir/format.log" 2>&1 ||
    { cat "$dir/format.log" >&2; die "formatting the storage failed"; }
}

run() {
  local heap
  read -ra heap <<<"${KAFKA_HEAP_OPTS:--Xmx512m -XX:TieredStopAtLevel=1}"
  exec java "${heap[@]}" "${server_jvm[@]}" -Dlog.level=INFO "$(log4j)" -cp "$lib/*" kafka.Kafka "$1/server.properties"
}

start() {
  format "$@"
  local dir=$2
  setsid "${BASH_SOURCE[0]}" run "$dir" >"$dir/server.log" 2>&1 </dev/null &
  echo $! >"$dir/pid"
  await_state "$start_timeout_s" has_started "$dir" || { tail -20 "$dir/server.log" >&2; die "Kafka did not start within $start_timeout_s s"; }
}

new_id() { head -c 16 /dev/urandom | base64 | tr '+/' '-_' | tr -d '='; }

has_ended() { ! kill -0 "$1" 2>/dev/null; }

has_started() {
  ! has_ended "$(<"$1/pid")" || { tail -20 "$1/server.log" >&2; die "Kafka ended while it started"; }
  grep -qs 'Kafka Server started' "$1/server.log"
}

stop() {
  (($# == 1)) || die "usage: kafka.sh stop DIR"
  [[ -f $1/pid ]] || die "no broker was started in $1"
  local pid
  pid=$(<"$1/pid")
  kill "$pid" 2>/dev/null || true
  await_state "$stop_timeout_s" has_ended "$pid" || kill -9 "$pid" || true
  rm -f "$1/pid"
}

tool() {
  local class=$1
  shift
  exec java "${quick_jvm[@]}" -Xmx256m "$(log4j)" -cp "$lib/*" "$class" "$@"
}

command=${1:-}
[[ -n $command ]] && shift
case $command in
  install | format | run | start | stop | tool) "$command" "$@" ;;
  classpath) echo "$lib/*" ;;
  *) sed -n '2,12s/^# \{0,1\}//p' "${BASH_SOURCE[0]}" >&2; exit 2 ;;
esac

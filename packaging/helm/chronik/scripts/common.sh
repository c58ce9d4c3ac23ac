# shellcheck shell=bash
# The functions of all jobs. templates/_jobs.tpl puts this file before the script of each, and sets the variables.
set -eu

fail() {
  printf '%s\n' "$@" >&2
  exit 1
}

# A pod has a name from its start to its end, but not while it is pending.
has_name() { # NODE
  getent hosts "$NAME-$1.$DOMAIN" >/dev/null
}

# Asks what the readiness probe asks, in clear text, which also a listener with TLS answers.
is_ready() { # NODE
  curl --fail --silent --noproxy '*' --max-time 3 --output /dev/null "http://$NAME-$1.$DOMAIN:9644/readyz?in_sync"
}

# Without a ready controller, there is no cluster.
is_cluster_up() {
  is_ready 1 || is_ready 2 || is_ready 3
}

connect() {
  [[ -z ${CHRONIK_PROFILE-} ]] || return 0
  export CHRONIK_BOOTSTRAP=$NAME-1.$DOMAIN:9092,$NAME-2.$DOMAIN:9092,$NAME-3.$DOMAIN:9092
  if [[ $ADMIN_PROPERTIES ]]; then
    chronik profile import "/etc/chronik/files/$ADMIN_PROPERTIES" --name admin -b "$CHRONIK_BOOTSTRAP"
    unset CHRONIK_BOOTSTRAP
    export CHRONIK_PROFILE=admin
  fi
}

is_member() { # NODE
  local output
  local code=0
  output=$(chronik cluster remove "$1" --dry-run 2>&1) || code=$?
  case $code in
    0 | 10) return 0 ;; # Without and with replicas.
    8) return 1 ;;
    *) fail "$output" "The job cannot check node $1. With TLS or logins, set adminProperties." ;;
  esac
}

# False also if the cluster does not answer, because an upgrade that removes no node needs no login.
is_known_member() { # NODE
  connect || return 1
  timeout 5 chronik cluster remove "$1" --dry-run &>/dev/null || (($? == 10))
}

# shellcheck shell=bash
# The functions of all jobs. templates/_jobs.tpl puts this file before the script of each, and sets the variables.
set -eu

fail() {
  printf '%s\n' "$@" >&2
  exit 1
}

# Sets $object to the response of Kubernetes. It is false if the object is missing or has changed meanwhile.
# Any other error ends the job, because an object that cannot be read is not a missing one.
request() { # METHOD KIND/NAME [BODY]
  local host=kubernetes.default.svc
  local group=api/v1
  local type=json
  local body=${3-}
  local response
  [[ $2 != statefulsets/* ]] || group=apis/apps/v1
  [[ $1 != PATCH ]] || type=merge-patch+json

  for _ in 1 2 3 4 5; do
    # The image of 0.10.0 has no curl, and no image has kubectl.
    response=$(
      printf '%s\r\n' "$1 /$group/namespaces/$NAMESPACE/$2 HTTP/1.0" "Host: $host" "Authorization: Bearer $(</access/token)" \
        "Content-Type: application/$type" "Content-Length: ${#body}" "" "$body" |
        timeout 20 openssl s_client -quiet -verify_quiet -verify_return_error -verify_hostname $host -CAfile /access/ca.crt $host:443
    ) || true
    object=${response#*$'\r\n\r\n'}
    case $response in
      HTTP/1.?\ 20?*\}) return 0 ;;
      HTTP/1.?\ 40[49]*) return 1 ;;
    esac
    sleep 2
  done
  fail "Kubernetes did not carry out $1 $2: ${response%%$'\r'*}" "The jobs need their roles, and a connection to $host."
}

# The first text or number of this name in $object, or nothing.
field() { # NAME
  local pattern="\"$1\":(\"([^\"]*)\"|([0-9]+))"
  [[ ! $object =~ $pattern ]] || echo "${BASH_REMATCH[2]}${BASH_REMATCH[3]}"
}

# Leaves the pod in $object.
is_ready() { # NODE
  local pattern='"type":"Ready"[^}]*"status":"True"'
  request GET "pods/$NAME-$1" && [[ $object =~ $pattern && -z $(field deletionTimestamp) ]]
}

connect() {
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

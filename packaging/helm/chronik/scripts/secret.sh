# shellcheck shell=bash
# Fills in the Secret of the nodes once. It is empty in manifests that were rendered without the cluster.

# Prints the Secret. The image of 0.10.0 has no curl, and no image has kubectl.
request() { # METHOD [BODY]
  local host=kubernetes.default.svc
  local body=${2-}
  local response
  response=$(
    printf '%s\r\n' "$1 /api/v1/namespaces/$NAMESPACE/secrets/$NAME-cluster HTTP/1.0" "Host: $host" "Authorization: Bearer $(</access/token)" \
      "Content-Type: application/merge-patch+json" "Content-Length: ${#body}" "" "$body" |
      timeout 20 openssl s_client -quiet -verify_quiet -verify_return_error -verify_hostname $host -CAfile /access/ca.crt $host:443
  ) || true

  [[ $response == HTTP/1.?\ 200*\} ]] || fail "Kubernetes did not carry out $1 of the Secret $NAME-cluster: ${response%%$'\r'*}" \
    "The job needs its Role, and a connection to $host. With existingSecret, there is no such job."
  echo "$response"
}

stored=$(request GET)
if [[ $stored =~ \"secret\":\"[^\"] ]]; then
  echo "$NAME-cluster already has a secret."
  exit 0
fi

! is_cluster_up || fail "The Secret $NAME-cluster is empty, and the running nodes would reject a new secret." \
  "Set clusterSecret to the output of: kubectl exec $NAME-1 -- printenv KAFKA_CLUSTER_SECRET"

# With the version, only one of two jobs succeeds.
[[ $stored =~ \"resourceVersion\":\"[^\"]*\" ]]
request PATCH "{\"metadata\":{${BASH_REMATCH[0]}},\"stringData\":{\"secret\":\"$(openssl rand -hex 32)\"}}" >/dev/null
echo "Created the secret in $NAME-cluster."

# shellcheck shell=bash
# Fills in the Secret of the nodes once. It is empty in manifests that were rendered without the cluster.

# Prints the Secret. The token and the body are no arguments, which other processes could read.
request() { # METHOD [OPTION…]
  local host=kubernetes.default.svc
  curl --fail --silent --show-error --noproxy '*' --max-time 20 --cacert /access/ca.crt --request "$@" \
    --header @<(echo "Authorization: Bearer $(</access/token)") --header "Content-Type: application/merge-patch+json" \
    "https://$host/api/v1/namespaces/$NAMESPACE/secrets/$NAME-cluster?pretty=false" ||
    fail "Kubernetes did not carry out $1 of the Secret $NAME-cluster." \
      "The job needs its Role, and a connection to $host. With existingSecret, there is no such job."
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
echo "{\"metadata\":{${BASH_REMATCH[0]}},\"stringData\":{\"secret\":\"$(openssl rand -hex 32)\"}}" | request PATCH --data @- >/dev/null
echo "Created the secret in $NAME-cluster."

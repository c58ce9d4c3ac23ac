# shellcheck shell=bash disable=SC2154
# Runs with each installation and upgrade, and does what the pods need to become ready.

# Manifests that were rendered without the cluster have an empty Secret.
create_secret() {
  local version node
  request GET "secrets/$NAME-cluster" || fail "The Secret $NAME-cluster is missing."
  [[ -z $(field secret) ]] || return 0
  version=$(field resourceVersion)

  for ((node = 1; node <= REPLICAS; node++)); do
    ! is_ready $node || fail "The Secret $NAME-cluster is empty, and $NAME-$node would reject a new secret." \
      "Set clusterSecret to the output of: kubectl exec $NAME-$node -- printenv KAFKA_CLUSTER_SECRET"
  done

  # With the version, only one of two jobs succeeds.
  request PATCH "secrets/$NAME-cluster" "{\"metadata\":{\"resourceVersion\":\"$version\"},\"stringData\":{\"secret\":\"$(openssl rand -hex 32)\"}}"
  echo "Created the secret in $NAME-cluster."
}

# Sets $stuck to the unique IDs of the pods that have earlier values and are not ready, by their numbers.
find_stuck_pods() {
  local revision node
  until request GET "statefulsets/$NAME" && [[ $(field observedGeneration) == "$(field generation)" ]]; do sleep 1; done
  revision=$(field updateRevision)

  stuck=()
  for ((node = 1; node <= REPLICAS; node++)); do
    is_ready $node && continue
    [[ $(field kind) == Pod && -z $(field deletionTimestamp) ]] || continue
    [[ $(field controller-revision-hash) == "$revision" ]] || stuck[node]=$(field uid)
  done
}

# Kubernetes replaces one pod and waits until it is ready, which it never is while the majority still has a mistake.
replace_stuck_pods() {
  local earlier node
  find_stuck_pods
  earlier=${stuck[*]}
  [[ $earlier ]] || return 0

  # One failed probe is no reason to end a node. This is the time of two more.
  sleep 10
  find_stuck_pods
  for node in "${!stuck[@]}"; do
    [[ $earlier == *"${stuck[node]}"* ]] || continue
    echo "Replacing $NAME-$node, which has earlier values and is not ready. Its volume remains."
    request DELETE "pods/$NAME-$node" "{\"preconditions\":{\"uid\":\"${stuck[node]}\"}}" || true
  done
}

[[ $EXISTING_SECRET_PLACE ]] || create_secret
replace_stuck_pods
echo "All pods were checked."

# shellcheck shell=bash disable=SC2154
# Runs before an upgrade or rollback: checks that it is safe, and drains the node that it ends. After a failure, Helm changes nothing.

# Kubernetes replaces the pods from the highest number down and waits for each, but ignores those with lower numbers.
# So a pod that is down is a danger exactly if a ready one follows it. The others are replaced first, which undoes a bad upgrade.
find_blocking_pods() {
  local node
  local down=
  blocking=
  for ((node = 1; node <= staying; node++)); do
    if is_ready $node; then blocking=$down; else down+=" $NAME-$node"; fi
  done
}

wait_for_pods() {
  local deadline=$((SECONDS + WAIT_SECONDS))
  while find_blocking_pods && [[ $blocking ]]; do
    ((SECONDS < deadline)) || fail "Not ready:$blocking. The upgrade would end another pod, which can stop writes, so it was not applied." \
      "Repeat it when all pods are ready. If the new values are the repair, add --set repair=true: that replaces only pods that are not ready."
    sleep 2
  done
}

# As chronik.digests in templates/_secret.tpl.
digests() { # SECRET,…
  local secret secrets
  IFS=, read -ra secrets <<<"$1"
  for secret in "${secrets[@]}"; do
    read -r secret <<<"$secret"
    printf '%.16s\n' "$(printf %s "$secret" | sha256sum)"
  done | paste -sd ' '
}

# A new pod can join only if it has a secret in common with each running one.
check_secret() {
  local wanted=$SECRET_DIGESTS
  local node running digest
  if [[ $EXISTING_SECRET_PLACE ]]; then
    [[ ${EXISTING_SECRET-} ]] || fail "There is no $EXISTING_SECRET_PLACE. Create it, or correct existingSecret."
    wanted=$(digests "$EXISTING_SECRET")
  fi
  [[ $wanted ]] || return 0

  for ((node = 1; node <= staying; node++)); do
    is_ready $node || continue
    running=$(field checksum/cluster-secret)
    if [[ -z $running && ${CHART_SECRET-} && $object == *"\"name\":\"$NAME-cluster\""* ]]; then
      # Of NEW,OLD, a pod is sure to have only OLD: it can be older than the last change of the Secret.
      running=$(digests "${CHART_SECRET##*,}")
    fi
    [[ $running ]] || { echo "The secret of $NAME-$node is not known to the chart, and was not compared."; continue; }

    for digest in $running; do
      [[ $wanted != *"$digest"* ]] || continue 2
    done
    fail "$NAME-$node does not have the new secret and would lock the new pods out, so the upgrade was not applied." \
      "Set the secret to NEW,OLD first, and to NEW when all pods have been replaced."
  done
}

drain() {
  local leaving=$((REPLICAS + 1))
  local node
  connect
  # Pods that never joined, as after a growth that found no machines, can go all at once.
  for ((node = leaving + 1; node <= before; node++)); do
    ! is_member $node || fail "Lower replicaCount by one node at a time: node $node is still in the cluster."
  done
  is_member $leaving || return 0

  chronik cluster drain $leaving --dry-run
  chronik cluster drain $leaving --wait --yes

  # The volume outlives the pod, so its mark tells remove.sh about the node, also in a later upgrade.
  request PATCH "persistentvolumeclaims/data-$NAME-$leaving" '{"metadata":{"annotations":{"chronik/drained":"true"}}}' ||
    fail "Node $leaving has no volume claim. Delete its pod, which creates one, and repeat the upgrade."
}

# The number is read here, because a rollback repeats a job that was rendered long ago, and Argo CD renders without the cluster.
if request GET "statefulsets/$NAME"; then
  before=$(field replicas)
else
  # Argo CD runs this job before an installation too. Pods also outlive their StatefulSet while volumes are enlarged.
  before=$((REPLICAS + 1))
  while request GET "pods/$NAME-$((before + 1))"; do before=$((before + 1)); done
  while ((before > 0)) && ! request GET "pods/$NAME-$before"; do before=$((before - 1)); done
  ((before > 0)) || exit 0
fi
staying=$((before < REPLICAS ? before : REPLICAS))

((REPLICAS >= before || REPLICAS >= 3)) || fail "Nodes 1 to 3 are controllers, and cannot be removed."
check_secret
$REPAIR || wait_for_pods

if ((REPLICAS < before)); then
  drain
  # A drain can take hours.
  $REPAIR || wait_for_pods
fi

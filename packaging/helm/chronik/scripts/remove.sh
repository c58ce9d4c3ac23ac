# shellcheck shell=bash
# Runs after an upgrade or rollback: removes the node that drain.sh has emptied from the cluster.

give_up() {
  fail "Node $leaving is stopped, but still belongs to the cluster. Its volume is intact." \
    "Upgrade with replicaCount=$leaving, and lower the number again when all pods are ready."
}

# A failed rollback would stay pending in Helm, and block all upgrades. The cluster itself reports a node that is left over.
if $IS_ROLLBACK; then trap 'exit 0' EXIT; fi

leaving=$((REPLICAS + 1))
((REPLICAS >= 3)) || exit 0
((${REPLICAS_BEFORE:-0} > REPLICAS)) || is_known_member $leaving || exit 0
connect

if [[ $REPLICAS_BEFORE ]] && ((REPLICAS_BEFORE <= REPLICAS)); then
  # An interrupted upgrade has left the node behind. This upgrade did not drain it, and does not depend on it.
  chronik cluster remove $leaving --yes || true
  exit 0
fi

echo "Waiting for the end of $NAME-$leaving."
while has_name $leaving; do sleep 2; done

attempts=0
# A topic from after the drain can have replicas on the node. Their move is refused while an update has stopped the node that must take them.
while is_member $leaving; do
  chronik cluster drain $leaving --wait --yes && chronik cluster remove $leaving --wait --yes && break
  ((++attempts < 12)) || give_up
  sleep 5
done

echo "The volume data-$NAME-$leaving remains."

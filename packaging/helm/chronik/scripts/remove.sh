# shellcheck shell=bash
# Runs after an upgrade or rollback: removes the node that drain.sh has emptied from the cluster.

give_up() {
  fail "Node $leaving is stopped, but still belongs to the cluster. Its volume is intact." \
    "Upgrade with replicaCount=$leaving, and lower the number again when all pods are ready."
}

leaving=$((REPLICAS + 1))
claim=persistentvolumeclaims/data-$NAME-$leaving
if ! request GET "$claim" || [[ -z $(field chronik/drained) ]]; then exit 0; fi

echo "Waiting for the end of $NAME-$leaving."
while request GET "pods/$NAME-$leaving"; do sleep 2; done

connect
attempts=0
# A topic from after the drain can have replicas on the node. Their move is refused while an update has stopped the node that must take them.
while is_member $leaving; do
  chronik cluster drain $leaving --wait --yes && chronik cluster remove $leaving --wait --yes && break
  ((++attempts < 12)) || give_up
  sleep 5
done

request PATCH "$claim" '{"metadata":{"annotations":{"chronik/drained":null}}}' || true
echo "The volume data-$NAME-$leaving remains."

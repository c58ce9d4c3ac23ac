# shellcheck shell=bash
# Runs before an upgrade or rollback: waits for the pods, and drains the node that leaves. After a failure, Helm changes nothing.

# Between two pods of a rollout, all nodes are ready until the next probe. This is the time of two probes.
QUIET_SECONDS=10

# Kubernetes replaces the pods from the highest number down and waits for each, but ignores those with lower numbers.
# So a pod that is down blocks an upgrade if a ready one follows it. The others are replaced first, which undoes a bad upgrade.
look_at_pods() {
  local node
  down=()
  blocking=
  for ((node = 1; node <= staying; node++)); do
    if is_ready $node; then blocking=${down[*]/#/$NAME-}; else down+=("$node"); fi
  done
}

# During a rollout, the last pod can become ready at any moment, and Kubernetes then ends the next one.
# So the rollout must have ended, or have stood still for the whole wait.
wait_for_pods() {
  local lowest_down=$((staying + 1))
  local progress_at=$SECONDS
  local down_at=$SECONDS
  local up_at=$SECONDS
  while true; do
    look_at_pods
    [[ $blocking ]] || $MAY_BE_ROLLING || return 0

    if ((${#down[@]} == staying)); then
      # All pods also look down while the network or the DNS of a new job is not ready.
      down_at=$SECONDS
      ((SECONDS - up_at < QUIET_SECONDS)) || return 0
    elif ((${#down[@]} == 0)); then
      up_at=$SECONDS
      ((SECONDS - down_at < QUIET_SECONDS)) || return 0
    else
      up_at=$SECONDS
      down_at=$SECONDS
      if ((down[0] < lowest_down)); then
        lowest_down=${down[0]}
        progress_at=$SECONDS
      fi
      ((SECONDS - progress_at < WAIT_SECONDS)) || return 0
    fi
    sleep 1
  done
}

check_pods() {
  $ENDS_PODS || return 0
  wait_for_pods

  # A refused rollback would stay pending in Helm, and block all upgrades.
  if [[ $blocking ]] && ! $IS_ROLLBACK; then
    fail "Not ready: $blocking. The upgrade would end another pod, which can stop writes, so it was not applied." \
      "Repeat it when all pods are ready. If the new values are the repair, add --set repair=true, and then run: kubectl delete pod -n $NAMESPACE $blocking"
  fi

  # Pods that are down are replaced first, which must remain possible.
  $IS_ROLLBACK || ((${#down[@]} > 0)) || check_stops
}

# A pod stays ready without a quorum, and when its replicas fall behind. So the cluster must confirm that each can stop.
check_stops() {
  local output code
  local node=$staying
  local deadline=$((SECONDS + WAIT_SECONDS))
  local unchecked="The job cannot ask the cluster whether its nodes can stop, and relies on their readiness. With TLS or logins, set adminProperties."
  # An upgrade that removes no node needs no login.
  if ! connect || ! chronik cluster versions --timeout 5s &>/dev/null; then
    echo "$unchecked"
    return 0
  fi

  while ((node > 0)); do
    code=0
    output=$(chronik cluster can-stop "$node" --allow-unavoidable 2>&1) || code=$?
    case $code in
      0)
        echo "$output"
        node=$((node - 1))
        ;;
      7) # The user lacks rights.
        printf '%s\n' "$output" "The job relies on the readiness of node $node."
        node=$((node - 1))
        ;;
      *)
        ((SECONDS < deadline)) || fail "$output" \
          "The upgrade was not applied. If the new values are the repair, add --set repair=true, and then delete the affected pods."
        sleep 2
        ;;
    esac
  done
}

is_shrinking() {
  if [[ $REPLICAS_BEFORE ]]; then
    ((REPLICAS < REPLICAS_BEFORE))
  else
    has_name "$leaving" || is_known_member "$leaving"
  fi
}

drain() {
  local node
  connect
  # Pods that never joined, as after a growth that found no machines, can go all at once.
  for ((node = leaving + 1; node <= ${REPLICAS_BEFORE:-leaving + 1}; node++)); do
    ! is_member $node || fail "Lower replicaCount by one node at a time: node $node is still in the cluster."
  done
  is_member "$leaving" || return 0

  chronik cluster drain "$leaving" --dry-run
  chronik cluster drain "$leaving" --wait --yes
}

leaving=$((REPLICAS + 1))
before=${REPLICAS_BEFORE:-$REPLICAS}
staying=$((before < REPLICAS ? before : REPLICAS))

if is_shrinking; then
  if $IS_ROLLBACK; then
    echo "If this job fails, Helm refuses upgrades until you run: kubectl delete secret -n $NAMESPACE -l owner=helm,name=$RELEASE,status=pending-rollback"
  fi
  is_cluster_up || echo "No node is ready. $START_OVER"
  ((REPLICAS >= 3)) || fail "Nodes 1 to 3 are controllers, and cannot be removed."

  check_pods
  drain
fi

# Also after a drain, which can take hours.
check_pods

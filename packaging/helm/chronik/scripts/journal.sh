# shellcheck shell=bash
# Runs before a node starts: moves its journal from FROM to TO. A run can be interrupted, and repeated in either direction.
# One of the two paths always has a complete journal.
set -eu

fail() {
  printf '%s\n' "$@" >&2
  exit 1
}

if [[ -d $FROM ]]; then
  # The node of a pod that was deleted by force can still be running. It holds this lock.
  exec 3>>"$DATA/.lock"
  flock --nonblock 3 || fail "A node still uses $DATA, so its journal stays in $FROM."

  if [[ ! -e $TO ]]; then
    echo "Moving the journal from $FROM to $TO."
    rm -rf "$TO.partial"
    cp -a "$FROM" "$TO.partial"
    sync --file-system "$TO.partial"
    mv -T "$TO.partial" "$TO"
  fi

  diff --recursive --brief "$FROM" "$TO" ||
    fail "$FROM and $TO are different journals. Remove the one that the node did not use last."

  sync --file-system "$TO"
  mv -T "$FROM" "$FROM.partial"
  sync --file-system "$FROM.partial"
fi

rm -rf "$FROM.partial"

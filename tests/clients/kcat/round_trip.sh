# The kcat client of security/test_cluster.py, which describes its environment and output. Arguments: options of kcat.
set -e
for partition in 0 1 2; do
  echo $partition | kcat "$@" -P -X enable.idempotence=true -t "$TOPIC" -p $partition
done
kcat "$@" -q -X auto.offset.reset=earliest -c 3 -f 'read %s\n' -G "$TOPIC" "$TOPIC"

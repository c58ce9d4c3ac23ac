#!/usr/bin/env bash
# Uses the cluster as each of its users. This script runs in the container `client`.
set -euo pipefail
exec 2>&1

# The password is not an argument of the program, because other processes can read arguments.
add_profile() { # USER PASSWORD
  chronik profile import - --quiet --name "$1" >/dev/null <<END
bootstrap.servers=$CHRONIK_BOOTSTRAP
security.protocol=SASL_PLAINTEXT
sasl.mechanism=SCRAM-SHA-512
sasl.username=$1
sasl.password=$2
END
}

add_profile admin "$ADMIN_PASSWORD"
add_profile shop "$SHOP_PASSWORD"
add_profile billing "$BILLING_PASSWORD"

echo "== admin checks the cluster"
chronik -P admin cluster health --nodes 3 --wait 60s

echo "== shop writes an order"
chronik -P shop produce orders --key 1 '{"id": 1, "amount": 950}'

echo "== billing reads the order"
chronik -P billing consume orders --quiet --group billing --from start -n 1

echo "== shop may not read"
chronik -P shop consume orders --all || echo "The exit code is $?."

#!/bin/sh
# Installs the files of this folder for the service of the Debian package: `sudo sh install.sh`.
# A further run installs a renewed certificate, and keeps the settings that you have changed on the machine.
set -eu
cd "$(dirname "$0")"
target=/etc/chronik

fail() {
  echo "error: $1" >&2
  exit 1
}

# Only root and the service can read the file. A replaced one remains as a numbered copy.
put() {
  install --compare --backup=numbered --verbose --owner root --group chronik --mode 640 "$1" "$target/$1"
}

# The lines that differ between machines, and between clusters.
identity() {
  grep -E '^(node\.id|advertised\.listeners|controller\.quorum\.voters)=' "$1"
}

# The last certificate. Clients that trust it also accept a renewed intermediate CA.
root_of() {
  awk '/BEGIN CERTIFICATE/ { text = "" } { text = text $0 } END { print text }' "$1"
}

[ "$(id -u)" = 0 ] || fail "run this script with sudo"
getent group chronik >/dev/null || fail "install the package chronik first"

if ! grep -qs '^# Written by .chronik cluster init' "$target/server.properties"; then
  [ ! -e /var/lib/chronik/data ] ||
    fail "a node has run on this machine; if you need none of its records, stop it, and remove /var/lib/chronik/data"
  ! grep -sE '^[[:space:]]*log\.dirs?[[:space:]=:]' "$target/server.properties" | grep -qvx 'log.dirs=./data' ||
    fail "$target/server.properties has its own data directory; if you need none of its records, remove that file"
  put server.properties
  put setup.yaml
elif [ "$(identity server.properties)" != "$(identity "$target/server.properties")" ]; then
  fail "$target/server.properties has another node.id, address or quorum; use the folder of this machine, or remove that file"
elif [ -e "$target/node.pem" ] && [ "$(root_of node.pem)" != "$(root_of "$target/node.pem")" ]; then
  fail "this folder has another CA than $target/node.pem, so clients would reject the node; use the folder of its cluster. If the clients trust the new CA, remove that file. To start a new cluster without the records, stop the service, and remove /etc/chronik/* and /var/lib/chronik/data"
elif ! cmp -s server.properties "$target/server.properties"; then
  echo "Kept $target/server.properties, which differs from the one in this folder."
fi

put node.pem

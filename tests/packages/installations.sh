#!/usr/bin/env bash
# Builds the program and installs it as a user does: `installations.sh PART`, which `run PART` calls.
#
#   wheel    `pip install` of this folder into a new environment; the tests of the fixture, with four workers
#   cargo    `cargo install --git` of a clone of the last commit; the first record of the README
#   deb      the Debian package, installed into a temporary copy of this system; the first record of the README
#
# The programs run in namespaces without a route and without the sources, which needs root.
# PROFILE=dev builds faster, but such a program reads the pages of the console from the sources, so they are not tested.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
root=$PWD
work=$(mktemp -d -t chronik-packages-XXXXXX)
# Cargo keeps a copy of each repository, under the name of its folder.
trap 'rm -rf "$work" "${CARGO_HOME:-$HOME/.cargo}"/git/{db,checkouts}/"${work##*/}"-*' EXIT
export PYTHONDONTWRITEBYTECODE=1

# Runs a command in $work, with only the loopback interface, and with an empty folder in place of the checkout.
# librdkafka needs the second address to resolve IPv4 addresses.
outside() {
  # shellcheck disable=SC2016
  env -C "$work" -u CHRONIK_BIN unshare --net --mount bash -ec \
    'ip link set lo up; ip address add 127.0.0.2/8 dev lo; mount -t tmpfs none "$0"; exec "$@"' "$root" "$@"
}

# Starts `chronik` with these arguments in an empty folder, and runs the commands $RECORD_COMMANDS against it.
first_record() {
  cd "$(mktemp -d -p .)"
  coproc node { exec chronik "$@"; }
  # shellcheck disable=SC2064,SC2154
  trap "kill $node_PID; wait" EXIT
  read -r -t 60 line <&"${node[0]}"
  [[ $line == 'chronik ready: '*:9092* ]]
  bash -ec "$RECORD_COMMANDS" | grep -F '"amount": 950'
  [[ ${PROFILE:-} == dev ]] || curl --fail --silent --noproxy '*' http://127.0.0.1:9644/ | grep -i '<title>'
}
export -f first_record
RECORD_COMMANDS=$(grep -E '^chronik (produce|consume) orders' README.md)
export RECORD_COMMANDS

test_wheel() {
  python3 -m venv "$work/python"
  MATURIN_PEP517_ARGS="--profile ${PROFILE:-release}" "$work/python/bin/pip" install --quiet --disable-pip-version-check \
    --constraint tests/clients/python/requirements.txt "$root" confluent-kafka pytest pytest-xdist==3.9.0
  cp tests/packages/test_fixture.py "$work"
  outside python/bin/pytest -q --strict-markers -n 4 test_fixture.py
  outside env PATH="$work/python/bin:$PATH" bash -ec first_record
}

test_cargo() {
  local clone=$work/${work##*/}
  git clone --quiet . "$clone"
  cargo install --locked --profile "${PROFILE:-release}" --root "$work/cargo" --git "file://$clone" chronik-server
  rm -rf "$clone" "${CARGO_HOME:-$HOME/.cargo}"/git/checkouts/"${work##*/}"-*
  outside env PATH="$work/cargo/bin:$PATH" bash -ec first_record
}

# Installs the package into an overlay of the root filesystem, which leaves this system unchanged.
install_deb() {
  mkdir overlay
  mount -t tmpfs none overlay
  mkdir overlay/{upper,work,root}
  mount -t overlay -o lowerdir=/,upperdir=overlay/upper,workdir=overlay/work none overlay/root
  mount --rbind /dev overlay/root/dev
  mount -t proc none overlay/root/proc
  [[ ! -d overlay/root$1 ]] || mount -t tmpfs none "overlay/root$1"
  cp chronik.deb overlay/root/tmp
  # shellcheck disable=SC2016
  chroot overlay/root env -C /tmp PATH=/usr/sbin:/usr/bin:/sbin:/bin bash -ec '
    dpkg --install chronik.deb
    read -ra service < <(sed -n "s|^ExecStart=/usr/bin/chronik||p" "$(dpkg --listfiles chronik | grep "\.service$")")
    (first_record "${service[@]}")
    dpkg --purge chronik
    [[ ! -e /usr/bin/chronik && ! -e /etc/chronik ]]'
}
export -f install_deb

test_deb() {
  packaging/deb --output "$work/chronik.deb"
  # shellcheck disable=SC2016
  outside bash -ec 'install_deb "$0"' "$root"
}

"test_$1"

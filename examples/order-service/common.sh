# shellcheck shell=bash
# Functions of the `run` script. The working directory is that of the example.
# All examples have this same file, so that a copy of one folder is complete.

# A copy of an example can name the clone of Chronik by its absolute path.
clone=${CHRONIK_CLONE:-../..}

fail() {
  echo "error: $*" >&2
  exit 1
}

step() {
  printf '\n== %s\n' "$*"
}

need() { # PROGRAM DESCRIPTION
  command -v "$1" >/dev/null || fail "$1 is missing; install $2"
}

# Sets CHRONIK_BIN, which the pytest fixture also reads.
find_program() {
  local path
  for path in "$clone"/target/{debug,release}/chronik "$(type -P chronik)"; do
    if [[ -z ${CHRONIK_BIN-} && -x $path ]]; then
      export CHRONIK_BIN=$path
    fi
  done

  [[ -x ${CHRONIK_BIN-} ]] || fail "the program chronik is missing; build it in the clone, add it to PATH, or set CHRONIK_BIN to its absolute path"
}

# The empty environment keeps the profiles and variables of the user from selecting another cluster.
chronik() {
  env -i XDG_CONFIG_HOME="$PWD/target" "$CHRONIK_BIN" "$@"
}

need_broker() {
  find_program
  (: </dev/tcp/127.0.0.1/9092) 2>/dev/null || fail "no broker listens on 127.0.0.1:9092; start one by running $CHRONIK_BIN in another terminal"
}

# Installs requirements.txt into .venv, unless that is done.
install_python_packages() {
  cmp -s requirements.txt .venv/installed && return

  need python3 "Python 3.14 or later"
  python3 -c 'import sys; sys.exit(sys.version_info < (3, 14))' || fail "$(python3 -V) is too old; install Python 3.14 or later"

  echo "Installing Python packages into $PWD/.venv" >&2
  python3 -m venv --clear .venv || fail "Python cannot create an environment; on Debian, install python3-venv"
  .venv/bin/pip install --quiet --disable-pip-version-check --no-compile -r requirements.txt
  cp requirements.txt .venv/installed
}

# Compiles into target/classes and copies the libraries to target/dependency, unless the inputs are unchanged.
build_with_maven() { # INPUT…
  need java "a JDK, version 17 or later"

  local checksum
  checksum=$(find "$@" -type f -exec cksum {} + | sort | cksum)
  grep -qsxF "$checksum" target/built && return

  need mvn "Apache Maven"
  echo "Building with Maven in $PWD/target" >&2
  rm -rf target
  MAVEN_OPTS="-XX:TieredStopAtLevel=1 ${MAVEN_OPTS-}" mvn --quiet --batch-mode compile dependency:copy-dependencies >&2
  echo "$checksum" >target/built
}

#!/usr/bin/env bash
# Installs the packages in uv.lock into .venv. Options go to `uv sync`, which can leave out groups of them.
# Needs Python 3.15, which PYTHON can name. Installs uv and that Python if they are missing.
set -euo pipefail
cd "$(dirname "$0")/.."

version=3.15
tools=.venv-tools
own_python=.venv-python

say() { printf '%s\n' "setup: $*" >&2; }
die() {
  say "$@"
  exit 1
}

as_root() {
  if [ "$(id -u)" -eq 0 ]; then
    "$@"
  else
    sudo -n "$@"
  fi
}

# The file with the system's certificates, to which companies add their own authority.
system_certificates() {
  local file
  # Debian and Arch, Fedora, openSUSE, Alpine
  for file in "${SSL_CERT_FILE:-}" /etc/ssl/certs/ca-certificates.crt /etc/pki/tls/certs/ca-bundle.crt \
    /etc/ssl/ca-bundle.pem /etc/ssl/cert.pem; do
    if [ -r "$file" ]; then
      echo "$file"
      return
    fi
  done
}

may_be_root() { [ "$(id -u)" -eq 0 ] || sudo -n true 2>/dev/null; }

# Prints the interpreter behind a command, if it has our version. A version manager's shim may choose another one
# elsewhere, and a virtual environment may be deleted.
resolve_python() {
  "$1" -c "import sys; print(sys._base_executable) if sys.version.startswith('$version.') else sys.exit(1)" 2>/dev/null
}

# An existing .venv keeps its Python. Otherwise the system's own comes first: distributions build theirs optimised,
# which version managers seldom do, and such a build takes up to half as long again for the same work.
find_python() {
  local name
  if [ -n "${PYTHON:-}" ]; then
    resolve_python "$PYTHON" || die "PYTHON is $PYTHON, which does not run Python $version. Correct or unset it"
    return
  fi
  for name in .venv/bin/python "/usr/bin/python$version" "python$version" python3 "$own_python/bin/python"; do
    resolve_python "$name" && return
  done
  install_python
}

install_python() {
  local uv prefix=$PWD/$own_python
  uv=$(find_uv python3) || exit
  say "installing Python $version"
  if command -v micromamba >/dev/null; then
    micromamba create --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge "python=$version" >&2 &&
      resolve_python "$prefix/bin/python" && return
  fi
  "$uv" python install --no-bin "$version" >&2 && "$uv" python find --system "$version" && return
  die "cannot get Python $version. Install it, so that python$version is on the PATH"
}

# Debian keeps the standard library's venv in a package of its own.
ensure_venv() {
  local python=$1 package
  "$python" -c 'import ensurepip, venv' 2>/dev/null && return
  command -v "$python" >/dev/null || die "Tidings needs Python $version, or another Python or uv to install it"
  package=$("$python" -c 'import sys; print("python%d.%d-venv" % sys.version_info[:2])')
  if ! command -v apt-get >/dev/null || ! may_be_root; then
    die "$python lacks the module venv. Install it and try again: sudo apt-get install $package"
  fi
  say "installing $package"
  as_root apt-get update -qq
  as_root env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "$package" >&2
}

find_uv() {
  local python=$1
  if command -v uv; then
    return
  fi
  if [ ! -x "$tools/bin/uv" ]; then
    ensure_venv "$python"
    say "installing uv"
    "$python" -m venv --clear "$tools"
    # pip before 24.2 uses certificates of its own, unless it has a setting.
    if [[ $("$tools/bin/python" -m pip config list) != *cert=* ]]; then
      PIP_CERT=$(system_certificates)
      export PIP_CERT
    fi
    "$tools/bin/python" -m pip install --quiet --disable-pip-version-check uv >&2
  fi
  echo "$tools/bin/uv"
}

# uv has certificates of its own, too. Older versions call this setting by its second name.
export UV_SYSTEM_CERTS=true UV_NATIVE_TLS=true
python=$(find_python)
uv=$(find_uv "$python")
venv=.venv
if [ -e "$venv/pyvenv.cfg" ] && ! PYTHON=$python scripts/venv-fits.sh "$venv"; then
  say "replacing $venv, which was created in another folder or with another Python"
  rm -rf "$venv"
fi
say "installing packages into $venv"
# Without its list of some hundred packages.
UV_PROJECT_ENVIRONMENT=$venv "$uv" sync --frozen --python "$python" "$@" 2>&1 | sed -u '/^ [-+~] /d' >&2
# The tests of upgrades run earlier releases, which need these versions (tests/upgrades/conftest.py).
# In this folder, uv would apply the override in pyproject.toml.
if [ $# -eq 0 ]; then
  "$uv" pip install --quiet --directory / --python "$PWD/$venv" --target "$PWD/$venv/earlier-releases" \
    css-inline==0.28.0 jsonschema-rs==0.60.3 minijinja==3.0.5
fi

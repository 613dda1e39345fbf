#!/usr/bin/env bash
# Installs the control plane of Kubernetes, kubectl and Helm from conda-forge into .venv/kubernetes, because Debian has
# only some of them. No server is started. Never fails: without them the tests say which of them were skipped.
set -uo pipefail
cd "$(dirname "$0")/.." || exit

FOLDER=$PWD/.venv/kubernetes
PACKAGES=(kubernetes-server=1.34 kubernetes-client=1.34 kubernetes-helm=4 etcd)

say() { printf '%s\n' "setup: $*" >&2; }

[ "$(cat "$FOLDER/installed" 2>/dev/null)" != "${PACKAGES[*]}" ] || exit 0

if ! installer=$(command -v micromamba || command -v conda); then
  say "Kubernetes: not installed; going on without. To test with it, install micromamba or conda"
  exit 0
fi
say "installing ${PACKAGES[*]} into .venv/kubernetes"
rm -rf "$FOLDER"
if "$installer" create --yes --quiet --prefix "$FOLDER" --override-channels --channel conda-forge "${PACKAGES[@]}"; then
  echo "${PACKAGES[*]}" >"$FOLDER/installed"
else
  say "Kubernetes: cannot be installed; going on without"
fi

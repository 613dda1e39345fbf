#!/usr/bin/env bash
# Builds both wheels and both npm packages with one version, and the requirements for deploy/server/deploy.
# They replace those of an earlier build in dist, or in the folder that the argument names.
set -euo pipefail
out=$(mkdir -p "${1:-dist}" && cd "${1:-dist}" && pwd)
cd "$(dirname "$0")/.."

npm=$PWD/scripts/npm.sh
uv=$(command -v uv || echo .venv-tools/bin/uv)
BUILD_VERSION=$(.venv/bin/python scripts/version.py)
export BUILD_VERSION OPENAPI=$PWD/docs/openapi.json UV_SYSTEM_CERTS=true UV_NATIVE_TLS=true
copies=$(mktemp -d)
trap 'rm -rf "$copies"' EXIT
rm -f "$out"/tidings{,_client}-*.whl "$out"/tidings-{client,inbox}-*.tgz

"$uv" build --quiet --wheel --out-dir "$out" .
"$uv" build --quiet --wheel --out-dir "$out" clients/python
"$uv" export --quiet --frozen --no-dev --all-extras --no-emit-project --no-header --output-file "$out/requirements.txt"

# npm packs only the files of a folder, so a copy gets the licence and the version.
for package in typescript inbox; do
  mkdir "$copies/$package"
  tar -C "clients/$package/" --exclude ./node_modules --exclude ./dist -c . | tar -C "$copies/$package" -x
  cp LICENSE "$copies/$package"
  (
    cd "$copies/$package"
    if [ -f package-lock.json ]; then
      "$npm" ci --include dev --ignore-scripts --prefer-offline --no-audit --no-fund --loglevel error >&2
    fi
    # Semantic versions write 1.0.1.dev5 as 1.0.1-dev.5, and order it in the same way.
    "$npm" pkg set version="${BUILD_VERSION/.dev/-dev.}"
    "$npm" pack --loglevel error --pack-destination "$out" >/dev/null
  )
done
printf '%s\n' "$out"/tidings*"${BUILD_VERSION##*dev}"*

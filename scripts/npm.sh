#!/usr/bin/env bash
# Runs npm with these arguments. Without Node.js 26 and npm, it uses the Node.js and the Deno that `make test` installs.
set -euo pipefail

NPM=npm:npm@12.2.3

if command -v npm >/dev/null && node -e 'process.exit(parseInt(process.versions.node) < 26 ? 1 : 0)'; then
  exec npm "$@"
fi

root=$(cd "$(dirname "$0")/.." && pwd)
venv=$root/.venv
if [ ! -x "$venv/bin/deno" ]; then
  make --no-print-directory -C "$root" .venv/.set-up-for-tests >&2
fi
# Playwright brings its own Node.js.
drivers=("$venv"/lib/python*/site-packages/playwright/driver)
export PATH="${drivers[0]}:$PATH" DENO_NO_UPDATE_CHECK=1 DENO_TLS_CA_STORE=system,mozilla DENO_NO_PACKAGE_JSON=1
exec "$venv/bin/deno" run --quiet --allow-all --no-config "$NPM" "$@"

#!/usr/bin/env bash
# Runs a command on a set of servers from scripts/server-sets.txt: scripts/with-servers.sh oldest .venv/bin/pytest
# Tidings and the tests find PostgreSQL and Valkey in two wheels, and RabbitMQ beside Erlang. So the set has packages
# with the names of those wheels, and comes first in both search paths.
set -euo pipefail
root=$(cd "$(dirname "$0")/.." && pwd)

"$root/scripts/install-servers.sh" "${1:-}"
export TEST_SERVERS=$1
export PYTHONPATH=$root/.venv/servers/$1/wheels${PYTHONPATH:+:$PYTHONPATH}
export PATH=$root/.venv/servers/$1/bin:$PATH
exec "${@:2}"

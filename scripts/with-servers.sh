#!/usr/bin/env bash
# Runs a command on a set of servers from scripts/server-sets.txt: scripts/with-servers.sh oldest .venv/bin/pytest
# Tidings and the tests find PostgreSQL and Valkey in two wheels. So the set has packages with the names of those wheels,
# which come first in the search path.
set -euo pipefail
root=$(cd "$(dirname "$0")/.." && pwd)

"$root/scripts/install-servers.sh" "${1:-}"
folder=$root/.venv/servers/$1
export TEST_SERVERS=$1
export PYTHONPATH=$folder/wheels${PYTHONPATH:+:$PYTHONPATH}
if [ -d "$folder/rabbitmq-server" ]; then
  export RABBITMQ_SERVER_PROGRAM=$folder/rabbitmq-server/lib/rabbitmq/sbin/rabbitmq-server
  export PATH=$folder/bin:$PATH
fi
exec "${@:2}"

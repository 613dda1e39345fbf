#!/usr/bin/env bash
# Succeeds if the virtual environment in this folder can stay: it was created in its present place, its Python runs,
# and PYTHON names no other one.
set -euo pipefail
venv=$1

describe_python() { "$1" -c 'import os, sys; print(os.path.realpath(sys.base_prefix), sys.version)' 2>/dev/null; }

own=$(describe_python "$venv/bin/python")
[ -z "${PYTHON:-}" ] || [ "$(describe_python "$PYTHON")" = "$own" ]

# Like all commands in the environment, this file contains the original path.
# shellcheck source=/dev/null
. "$venv/bin/activate"
[ "$VIRTUAL_ENV" -ef "$venv" ]

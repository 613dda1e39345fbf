#!/bin/sh
# The image's health check. `tidings health` starts Python, so its success counts for a minute.
#
# The Dockerfile keeps its short interval, because a long one would delay the first check in Docker 26 and Podman.
# Debian 12's buildah rejects --start-interval, which would solve that.
passed=${TMPDIR:-/tmp}/tidings-healthy

# A restart may keep /tmp, but it always renews process 1.
if [ -n "$(find "$passed" -mmin -1 -newer /proc/1 2>/dev/null)" ]; then
  exit 0
fi
tidings health || exit 1
touch "$passed" || true # without a writable /tmp, each check starts Python

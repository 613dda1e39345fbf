#!/bin/sh
# Prepares the start of a unit, as root: prepare.sh SERVICE RELEASE SECRETS
# The exit codes are those of ExecCondition=: 0 starts the service, 1 skips it, and 255 is a failure.
# systemd's credentials are not used: systemd 250 needs each one named, so every new secret would need a drop-in.
service=$1 tidings=$2/bin/tidings secrets=$3

is_turned_off() {
  # Without the list, every unit runs that is enabled.
  [ "$service" != all ] && [ -n "${TIDINGS_OPTIONAL_SERVICES+set}" ] || return 1
  # An error has a message, which the start then logs.
  ! message=$("$tidings" services "$service" 2>&1) && [ -z "$message" ]
}

if is_turned_off; then
  echo "$service is turned off. To turn it on, change TIDINGS_OPTIONAL_SERVICES"
  exit 1
fi
"$tidings" secrets copy --from "$secrets" --to "$RUNTIME_DIRECTORY" "$service" >/dev/null || exit 255

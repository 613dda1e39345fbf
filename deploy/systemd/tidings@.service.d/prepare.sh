#!/bin/sh
# Prepares the start of a unit, as root: prepare.sh SERVICE RELEASE SECRETS
# The exit codes are those of ExecCondition=: 0 starts the service, 1 skips it, and 255 is a failure.
# systemd's credentials are not used: systemd 250 needs each one named, so every new secret would need a drop-in.
service=$1 tidings=$2/bin/tidings secrets=$3
copies=$RUNTIME_DIRECTORY
variables=$RUNTIME_DIRECTORY.env

is_turned_off() {
  # Without the list, every unit runs that is enabled.
  [ "$service" != all ] && [ -n "${TIDINGS_OPTIONAL_SERVICES+set}" ] || return 1
  # An error has a message, which the start then logs.
  ! message=$("$tidings" services "$service" 2>&1) && [ -z "$message" ]
}

is_release_1_0() {
  "$tidings" secrets 2>&1 | grep -q 'No such command'
}

# Release 1.0 cannot search a folder. After a return to it, it gets the files and variables of its own units.
prepare_release_1_0() {
  shared='service_secret metrics_token cache_url'
  gateway='gateway_database_url gateway_bootstrap_api_key'
  case $service in
  all)
    names="$shared broker_url $gateway users_database_url templates_database_url inbox_database_url"
    names="$names email_dkim_key push_vapid_private_key"
    ;;
  gateway) names="$shared broker_url $gateway" ;;
  users | templates) names="$shared ${service}_database_url" ;;
  inbox) names="$shared broker_url inbox_database_url" ;;
  email) names="$shared broker_url email_dkim_key" ;;
  push) names="$shared broker_url push_vapid_private_key" ;;
  sms | chat) names="$shared broker_url" ;;
  outbox) names='metrics_token outbox_database_url outbox_api_key' ;;
  *) names=metrics_token ;;
  esac
  for name in $names; do
    variable=TIDINGS_$(echo "$name" | tr '[:lower:]' '[:upper:]')_FILE
    given=$(printenv "$variable")
    [ "${given:-$copies/$name}" = "$copies/$name" ] || continue # the operator has named another file
    install -m 400 "$secrets/$name" "$copies/$name" || return
    # Ubuntu 26.04's `install` refuses an owner that has no account.
    chown -h "$(stat -c %u "$copies")" "$copies/$name" || return
    echo "$variable=$copies/$name" >>"$variables"
  done
}

rm -f "$variables"
if is_turned_off; then
  echo "$service is turned off. To turn it on, change TIDINGS_OPTIONAL_SERVICES"
  exit 1
elif error=$("$tidings" secrets copy --from "$secrets" --to "$copies" "$service" 2>&1); then
  exit 0
elif is_release_1_0; then
  prepare_release_1_0 || exit 255
else
  echo "$error" >&2
  exit 255
fi

#!/usr/bin/env bash
# Installs the Debian packages that are named and missing, where that is possible. Tests run private servers of their
# own from them; no system service is started. Never fails: without them the tests say which of them were skipped.
set -uo pipefail

POLICY=/usr/sbin/policy-rc.d

say() { printf '%s\n' "setup: $*" >&2; }

is_there() {
  case $1 in
  rabbitmq-server) [ -e /usr/lib/rabbitmq/bin/rabbitmq-server ] ;;
  chromium) command -v chromium chromium-browser google-chrome >/dev/null ;;
  chromium-headless-shell) command -v "$1" >/dev/null || ! grep -q '^ID=debian' /etc/os-release ;; # no other has it
  prometheus) command -v promtool >/dev/null ;;
  nginx-light) [ -e /usr/sbin/nginx ] ;;
  openssh-server) [ -e /usr/sbin/sshd ] ;;
  php-cli) command -v php >/dev/null ;;
  libphp-phpmailer) [ -e /usr/share/php/libphp-phpmailer ] ;;
  node-nodemailer) [ -e /usr/share/nodejs/nodemailer ] ;;
  prometheus-alertmanager) command -v amtool >/dev/null ;;
  systemd) command -v systemd-analyze >/dev/null ;;
  kannel) [ -e /usr/sbin/bearerbox ] ;;
  webkit2gtk-driver) command -v WebKitWebDriver >/dev/null ;;
  xvfb) command -v Xvfb >/dev/null ;;
  git-email | lib*) [[ $(dpkg-query --show --showformat='${Status}' "$1" 2>/dev/null) == *'ok installed' ]] ;;
  *) [ -e "/usr/sbin/$1" ] || command -v "$1" >/dev/null ;;
  esac
}

missing=()
for package in "$@"; do
  is_there "$package" || missing+=("$package")
done
[ ${#missing[@]} -gt 0 ] || exit 0

if ! command -v apt-get >/dev/null; then
  say "${missing[*]}: not installed, and this is neither Debian nor Ubuntu; going on without"
  exit 0
fi
if [ "$(id -u)" -ne 0 ]; then
  if sudo -n true 2>/dev/null; then
    exec sudo -n "$0" "${missing[@]}"
  fi
  say "${missing[*]}: not installed; going on without. To test with them: sudo apt-get install ${missing[*]}"
  exit 0
fi

if [ ! -e "$POLICY" ]; then
  # What Debian asks before it starts a service: 101 means no (invoke-rc.d(8)).
  trap 'rm -f "$POLICY"' EXIT
  printf '#!/bin/sh\nexit 101\n' >"$POLICY"
  chmod 755 "$POLICY"
fi
export DEBIAN_FRONTEND=noninteractive
apt-get update -qq
say "installing ${missing[*]} (no service is started)"
install() { apt-get install -y -qq --no-install-recommends "$@" >/dev/null; }
# Together takes a third less time. One by one, a package that a distribution lacks does not prevent the others.
if ! install "${missing[@]}" 2>/dev/null; then
  for package in "${missing[@]}"; do
    install "$package" || say "$package: cannot be installed; going on without"
  done
fi

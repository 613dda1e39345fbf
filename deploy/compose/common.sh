# shellcheck shell=bash
# Functions for `prepare` and `upgrade`, which run in the installation's folder.

fail() {
  echo "${0##*/}: $*" >&2
  exit 1
}

# Whether a variable has a value: is_set FILE NAME
is_set() { grep --quiet --no-messages --extended-regexp "^[^#]*\\b$2(_FILE)? *= *[^[:space:]]" "$1"; }

# Prints a label that Compose gave to a container: label NAME CONTAINER
label() { docker inspect --format "{{index .Config.Labels \"com.docker.compose.$1\"}}" "$2"; }

# Compose also prints the images of a service's dependencies, and `backup` has none.
image_name() { compose --profile tools config --images backup; }

# Without this, a file that an earlier command wrote as root would seem empty.
require_readable_settings() {
  local file
  for file in .env tidings.env; do
    [ ! -e "$file" ] || [ -r "$file" ] || fail "$file cannot be read. Run this as its owner, or with sudo"
  done
}

# Compose knows an installation only by its name, so a copy of .env leads to the containers of the original.
require_own_container() {
  local folder
  folder=$(label project.working_dir "$1")
  if [ -d "$folder/secrets" ] && [ ! "$folder/secrets" -ef secrets ]; then
    fail "the containers with this name belong to the installation in $folder, and Compose commands here would" \
      "replace them. For a second installation, use a new clone without .env and secrets"
  fi
}

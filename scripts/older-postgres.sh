#!/bin/bash
# Stands in for `postgres` and `initdb` in a set of servers. `tidings up` passes options for the version in its wheel,
# so this script leaves out those that an older version rejects.
installation=${0%/bin/*}
version=${installation##*/pginstall}

arguments=()
for argument in "$@"; do
  case $version:$argument in
  1[5-7]:io_method=*) unset 'arguments[-1]' ;; # the -c before it
  1[56]:--locale-provider=builtin) ;;
  1[56]:--builtin-locale=*) arguments+=("--lc-ctype=${argument#*=}") ;;
  *) arguments+=("$argument") ;;
  esac
done
exec "${installation%/wheels/*}/postgresql/bin/${0##*/}" "${arguments[@]}"

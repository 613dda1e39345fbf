#!/bin/sh
# Sends a file without a text, as backup scripts do: mutt.sh PORT KEY
set -e
printf 'name,total\nAda,17\n' > report.csv
exec mutt -n -F /dev/null -e "set smtp_url=smtp://any:$2@127.0.0.1:$1 from=backup@example.com copy=no" \
  -e 'set ssl_starttls=no ssl_force_tls=no' -s Report -a report.csv -- grace@example.com </dev/null

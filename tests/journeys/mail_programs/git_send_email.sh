#!/bin/sh
# Sends the second commit of a new repository, and removes it there: git_send_email.sh PORT KEY
set -e
git init --quiet .
git config user.name 'Jörg Müller'
git config user.email joerg@tidings.example
git commit --quiet --allow-empty --message Start
printf '.hidden\n.\nFrom here on \n\tGrüße\n' > notes.txt
git add notes.txt
git commit --quiet --message 'Add the notes'
git send-email --quiet --confirm=never --suppress-cc=all --to=grace@example.com --smtp-domain=localhost \
  --smtp-server=127.0.0.1 --smtp-server-port="$1" --smtp-user=any --smtp-pass="$2" -1
git reset --quiet --hard HEAD~
git config user.name Grace
git config user.email grace@example.com

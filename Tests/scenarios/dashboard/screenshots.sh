#!/bin/bash
# screenshots.sh PROGRAMS FOLDER: fills a lab of four nodes, and visits the dashboard's views in Chromium at three widths.
# Fails if a view stays incomplete or is wider than its screen. FOLDER gets the manual's pictures, .build/screenshots
# the others. Run it as root, with Tests/harness/inside.sh. WAIT is the number of seconds that the curves get to grow.
set -eu
cd "$(dirname "$0")/../../.."
PATH=$(cd "$1" && pwd):$PATH
rest=$PWD/.build/screenshots
mkdir -p "$2" "$rest"
folder=$(cd "$2" && pwd)
here=$PWD/Tests/scenarios/dashboard
work=$(mktemp -d)
dir=/run/swarm-screenshots
trap 'swarmctl lab down --dir $dir >/dev/null; rm -rf "$work"' EXIT
on() { swarmctl lab exec --dir $dir "$1" -- "${@:2}"; }

swarmctl lab up --workers 1 --dir $dir >/dev/null
deploy/examples/web/image.sh "$work"
for image in shop/web:2.5 $(sed -n 's/^ *image: //p' "$here"/*.yml); do
    on n1 swarmctl image import "$work/web.tar" "$image" >/dev/null
    on n1 swarmctl image push "$image" >/dev/null
done
echo example | on n1 swarmctl secret create db_password - >/dev/null
on n1 swarmctl stack env set shop MAIL_HOST=mail.example MAIL_PASSWORD=example >/dev/null
on n1 swarmctl volume repository add "$work/backups" >/dev/null
for stack in watch blog shop; do on n1 swarmctl stack deploy --detach -c "$here/$stack.yml" $stack >/dev/null; done

for ((end = SECONDS + ${WAIT:-60}; SECONDS < end; )); do
    # The first requests fail, until the front door listens.
    on outside curl -s -m 10 -H 'Host: shop.test' "http://10.213.47.11/?[0-$((SECONDS % 50))]" >/dev/null || true
    sleep 1
done

on n1 swarmctl volume backup shop_data >/dev/null
on n1 swarmctl dashboard >"$work/link" &
timeout 30 sh -c 'until [ -s "$1" ]; do sleep 0.1; done' sh "$work/link"
{ echo "const folder = '$folder', rest = '$rest';"; cat "$here/user.js" "$here/screenshots.js"; } |
    on n1 env SECONDS=600 "$here/../../harness/browser.py" "$work/chromium" "$(cat "$work/link")"

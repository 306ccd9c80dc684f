#!/bin/bash
# people.sh PROGRAMS: checks the audit log, authors, and the dashboard's logins and its page for stacks, in a lab
# of two nodes. Run it as root, with Tests/harness/inside.sh. .build/screenshots gets pictures of the pages.
set -eu
cd "$(dirname "$0")/../../.."
PATH=$(cd "$1" && pwd):$PATH
here=$PWD/Tests/scenarios/dashboard
pictures=$PWD/.build/screenshots
work=$(mktemp -d)
dir=/run/swarm-people-$$
mkdir -p "$pictures"
chmod 755 "$work"
trap 'swarmctl lab down --dir "$dir" >/dev/null; rm -rf "$work"' EXIT
export DOCKER_CONFIG=$work/docker

on() { swarmctl lab exec --dir "$dir" "$1" -- "${@:2}"; }
root() { on n1 swarmctl "$@"; }
as() { on outside env DOCKER_CONFIG="$DOCKER_CONFIG" swarmctl --context "$@"; }
fail() { echo "FAILED: $*" >&2; exit 1; }
same() { [ "$2" = "$3" ] || fail "$1: expected"$'\n'"$2"$'\n'"but got"$'\n'"$3"; echo "ok $1"; }
await() {
    for ((end = SECONDS + 120; SECONDS < end; )); do
        [ "$("${@:3}" 2>/dev/null)" != "$2" ] || return 0
        sleep 0.3
    done
    same "$1" "$2" "$("${@:3}")"
}
compose() {
    cat <<END
services:
  web:
    image: box:1
    command: [httpd, -f, -p, "80", -h, /www]
    stop_signal: KILL
    environment: [KEY=$1]
    deploy: {replicas: ${2:-1}, update_config: {monitor: 100ms}, rollback_config: {monitor: 100ms}}
END
}

swarmctl lab up --managers 1 --workers 1 --dir "$dir" >/dev/null
deploy/examples/web/image.sh "$work"
root image import "$work/web.tar" box:1 >/dev/null
root image push box:1 >/dev/null
compose secret | root stack deploy -q -c - bank
same "no log without users" "" "$(root audit -q 2>/dev/null)"

# MARK: The log

for user in "ann --deploy shop --deploy blog*" "vic --view shop"; do
    read -ra words <<<"$user"
    invitation=$(root user add -q "${words[@]}")
    on outside env DOCKER_CONFIG="$DOCKER_CONFIG" swarmctl context add "${words[0]}" "$invitation" &>/dev/null
done
compose hunter1 | as ann stack deploy -q -c - shop
compose hunter2 | as ann stack deploy -q -c - shop
root service scale -q shop_web=2 >/dev/null
as ann exec shop_web.1 echo hunter2 >/dev/null
as ann cp shop_web.1:/www/index.html - >/dev/null
! as ann service rm bank_web 2>/dev/null || fail "ann has removed a service of bank"
same "changes, exec and cp" "ann service create shop_web: image box:1
ann service update shop_web: environment
root service update shop_web: replicas 1 → 2
ann exec shop_web.1: echo with 1 argument
ann cp from shop_web.1: /www/index.html" "$(as ann audit --format '{{.User}} {{.Action}} {{.Subject}}: {{.Detail}}' |
    grep shop_web | sed -E 's/@sha256:[0-9a-f]+//; s/(shop_web\.1)\.[a-z0-9]+/\1/')"
same "the refusal" "ann bank n1" "$(root audit --refused --format '{{.User}} {{.Stack}} {{.Node}}')"
same "the origin is an address" "" "$(root audit --user ann --format '{{.Origin}}' | grep -Ev '^[0-9.]+$')"
same "no value of a variable" "" "$(root audit --format json | grep hunter)"
same "a viewer's entries" "shop:" "$(as vic audit --format '{{.Stack}}:{{.Origin}}{{.Detail}}' | sort -u)"
same "authors" "root ann ann" "$(as vic stack history --format '{{.Author}}' shop | xargs)"
same "authors of a service" "root ann ann" "$(root service history --format '{{.Author}}' shop_web | xargs)"

# MARK: The dashboard

commit() {
    compose "$1" | sed 's|^    stop_signal.*|&\n    volumes: ["./www:/www:ro"]\n    x-http: {host: blog.test, port: 80}|' >"$work/blog/compose.yml"
    mkdir -p "$work/blog/www"
    echo "$2" >"$work/blog/www/index.html"
    git -C "$work/blog" add .
    git -C "$work/blog" -c user.name="Bea Baker" -c user.email=bea@example.com commit -qm "$2"
}
git init -q -b main "$work/blog"
commit one "Start the blog"
git -C "$work/blog" checkout -qb feature/dark
commit two "Try a dark theme"
on n1 git daemon --export-all --listen=127.0.0.1 --base-path="$work" &
await "the git server" 3 sh -c "swarmctl lab exec --dir $dir n1 -- git ls-remote git://127.0.0.1/blog | wc -l"
root stack allow blog --http-host blog.test >/dev/null
root git follow blog git://127.0.0.1/blog --previews 'feature/*' --preview-domain blog.test >/dev/null
await "the branches are deployed" "deployed
deployed" root git ls --format '{{.State}}'
same "the commit in the history" "git $(git -C "$work/blog" rev-parse --short=12 main)" \
    "$(root stack history --format '{{.Author}} {{.Commit}}' blog)"
git -C "$work/blog" checkout -q main
commit one "Write the first post"
root git sync blog >/dev/null
await "the second commit" "Write the first post" root git inspect --format '{{.Deployed.Subject}}' blog
as ann service scale -q blog_web=2 >/dev/null

password="a purple otter reads maps" address=https://127.0.0.1:8443
root dashboard enable >/dev/null 2>&1
for user in vic ann; do
    secret=$(root user invite $user --browser -q)
    on n1 curl -sSfk -o /dev/null -H "Origin: $address" -d "{\"link\": \"${secret#*=}\", \"password\": \"$password\"}" $address/login
done
browse() {
    {
        echo "const role = '$1', user = '$2', password = '$password', pictures = '$pictures';"
        cat "$here"/{user,people}.js
        echo "return useDashboard();"
    } | on n1 env SECONDS=300 SELF_SIGNED=1 "$here/../../harness/browser.py" "$work/chromium-$1" $address/
}
browse viewer vic
browse deployer ann
same "the pages ask for nothing that is refused" "bank" "$(root audit --refused --format '{{.Stack}}' | xargs)"
same "the dashboard acts as its user" "ann 127.0.0.1 (dashboard)" \
    "$(root audit --stack shop --format '{{.Action}}: {{.User}} {{.Origin}}' | sed -n 's/^service remove: //p')"

deploy_commit() {
    git -C "$work/blog" -c user.name="Bea Baker" -c user.email=bea@example.com commit -qam "$2"
    root git sync blog >/dev/null
    await "the commit is $1" "$1" root git inspect --format '{{.State}}' blog
}
await "the resumed branch" deployed root git inspect --format '{{.State}}' blog
# shellcheck disable=SC2016
sed -i 's/environment: .*/environment: {KEY: "${FORGOTTEN}"}/' "$work/blog/compose.yml"
deploy_commit held "Forget the key"
browse held ann
sed -i 's/environment: .*/environment: {KEY: new}/; s/command: .*/command: [missing]/' "$work/blog/compose.yml"
deploy_commit failed "Misspell the program"
browse broken ann
compose one | sed 's/deploy: {/&placement: {constraints: [node.labels.none==1]}, /' | as ann stack deploy -q -d -c - blog2 >/dev/null
browse stuck ann
root node update --label-add none=1 n2 >/dev/null
browse retried ann

logins() { root audit --user vic --format '{{.Action}}' | grep -c "dashboard login"; }
browse removed vic &
browser=$!
await "the second login" 2 logins
root user rm vic >/dev/null
wait "$browser"

# MARK: A flood

others() { root audit --format '{{.ID}} {{.Action}}' | grep -v 'config create'; }
is_trimmed() { echo $(($(root audit -q --user root | wc -l) <= 2100)); }
before=$(others)
for ((number = 0; number < 2400; number++)); do
    printf '%s\n' next "url = http://n1/configs/create" "unix-socket = /run/swarm/swarm.sock" "output = /dev/null" \
        "data = {\"Name\":\"flood$number\",\"Data\":\"YQ==\"}" 'write-out = "%{http_code}\n"'
done | tail -n +2 >"$work/flood"
same "no change of the flood fails" "2400 201" "$(on n1 curl -s -K "$work/flood" | sort | uniq -c | xargs)"
await "the log is trimmed" 1 is_trimmed
same "the flood has pushed out nothing else" "$before" "$(others)"
echo "all checks have passed"

#!/bin/bash
# Makes the files of this folder with `sops` (conda-forge: go-sops) and `age` (Debian).
# encrypted/NAME is what SOPS writes, and clear/NAME what it reads back. The keys protect nothing else.
set -euo pipefail
cd "$(dirname "$0")"
rm -rf encrypted clear ./*.key
mkdir encrypted clear
age-keygen -o test.key 2>/dev/null
age-keygen -o other.key 2>/dev/null
own=$(age-keygen -y test.key) other=$(age-keygen -y other.key)
export SOPS_AGE_KEY_FILE=test.key

# Encrypts standard input as the file NAME, with further options.
add() {
    cat >"clear/$1"
    sops encrypt --age "$other,$own" "${@:2}" "clear/$1" >"encrypted/$1"
    sops decrypt "encrypted/$1" >"clear/$1"
}

add app.env <<'END'
# a comment
PASSWORD=correct-horse
QUOTED='a $b c'
LINES=one\ntwo
EMPTY=
URL=postgres://db/shop?a=b
COLOR_unencrypted=grün
END
printf 'PASSWORD=correct-horse\r\nTAG_unencrypted=2\r\n' | add windows.env
add app.yaml <<'END'
# a comment
text: "a: \"b\" \\ $c"
count: 12
ratio: 0.25
tiny: 1.0e-9
day: 2001-01-02
nothing: null
on: true
digits: "007"
lines: |
  one
  two
list:
  # a comment in a list
  - x
  - {deep: [1, [2]], empty: {}}
  - []
open_unencrypted: [1.5, 1.0e+30, -2.5e-7, 16, "yes", "12", false, 2001-01-02T03:04:05.1+01:00, 1.2.3, é😀, .inf]
---
second: document
END
add app.json <<'END'
{"text": "a \"b\"\n\\ é😀", "count": 12, "ratio": 0.25, "on": false, "nothing": null, "map": {}, "list": [[], "x", {"y": ""}],
 "open_unencrypted": [1, 2.5e-7, 1e30, true, "<é😀>\u0001"]}
END
add app.ini <<'END'
; a comment
top = 1

; about the database
[database]
password = `a#b`
; about the lines
lines = """one
two"""
empty =
semicolon_unencrypted = `a;b`
blanks_unencrypted = " x "
lines_unencrypted = """one
two"""
END
printf '\0\377\376binary\n' | add key.bin
echo '{"data": "not binary"}' | add data.json
add merged.yaml <<'END'
base: &base
  password: correct-horse
shop:
  <<: *base
  key: !!binary AP/+
END
add variables.yaml <<'END'
PASSWORD: "a$b \"c\" \\n #d\n"
PORT: 8080
END
printf 'user: shop\npassword: correct-horse\n' | add partial.yaml --encrypted-regex '^password$'
printf 'creation_rules:\n  - mac_only_encrypted: true\n' >rules.yaml
printf 'user: shop\npassword: correct-horse\n' | SOPS_CONFIG=rules.yaml add only.yaml --encrypted-regex '^password$'
rm rules.yaml

printf '%032d' 7 | age --armor -r "$other" -r "$own" >encrypted/key.age
printf '%033d' 7 | age --armor -r "$own" >encrypted/longer.age

# Helpers for the package checks. Each check prints a line: "ok NAME" or "not ok NAME: why".
ok() { echo "ok $1"; }
not_ok() { echo "not ok $1: $(echo "$2" | tail -n 5 | tr '\n' ' ')"; }

does() { # does NAME COMMAND...: it succeeds
    local name=$1 output
    shift
    if output=$("$@" 2>&1); then ok "$name"; else not_ok "$name" "$output"; fi
}
same() { # same NAME EXPECTED FOUND
    if [ "$2" = "$3" ]; then ok "$1"; else not_ok "$1" "\"$3\" instead of \"$2\""; fi
}
says() { # says NAME TEXT FOUND: the text is part of it
    case $3 in
    *"$2"*) ok "$1" ;;
    *) not_ok "$1" "\"$2\" is not in \"$3\"" ;;
    esac
}
refuses() { # refuses NAME TEXT COMMAND...: it fails, and says the text
    local name=$1 text=$2 output
    shift 2
    if output=$("$@" 2>&1); then not_ok "$name" "it succeeded: $output"; else says "$name" "$text" "$output"; fi
}

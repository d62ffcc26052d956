# shellcheck shell=bash
# The stage of examples/chain/run: builds Synod, enters a temporary folder, and defines how commands are shown and
# checked. At the end it kills what was started, and removes the folder.

PATIENCE=120    # seconds for a command, or for a condition
declare -A pid  # the processes in the background, by name

bold() { if [ -t 1 ]; then printf '\e[1m%s\e[0m\n' "$1"; else echo "$1"; fi; }
step() { echo; bold "# $1"; }

# run COMMAND [OUTPUT]: shows a command and its output. It must succeed, and print what matches the pattern OUTPUT.
run() {
    bold "$ $1"
    try "$@" || fail "$@"
    cat output
}

# await COMMAND [OUTPUT]: repeats a command silently, until it does that.
await() {
    local end=$((SECONDS + PATIENCE))
    until try "$@"; do
        ((SECONDS < end)) || fail "$@"
        sleep 0.2
    done
}

# soon COMMAND [OUTPUT]: the same, and shows its last attempt.
soon() {
    bold "$ $1"
    await "$@"
    cat output
}

# start NAME COMMAND: shows a command, and runs it in the background.
start() {
    bold "$ $2 &"
    eval "$2 &"
    pid[$1]=$!
}

# crash NAME REMARK: shows how that process is killed.
crash() {
    bold "$ kill -9 ${pid[$1]}    # $2"
    end "$1"
}

end() {
    { kill -9 "${pid[$1]}" && wait "${pid[$1]}"; } 2>/dev/null || true
    unset "pid[$1]"
}

try() {
    # shellcheck disable=SC2053 # It is a pattern.
    timeout --foreground "$PATIENCE" bash -o pipefail -c "$1" >output 2>&1 </dev/null && [[ $(<output) == ${2-*} ]]
}

fail() {
    cat output
    printf '\nFAILED: %s\n' "$1"
    (($# == 1)) || printf 'Expected: %s\n' "$2"
    tail -v -n 15 ./*.log 2>/dev/null || true
    exit 1
} >&2

clean_up() {
    trap '' INT TERM HUP PIPE
    local name
    for name in "${!pid[@]}"; do end "$name"; done
    rm -rf "$folder"
}

programs=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# A package has this folder without the sources, and `synod example chain` writes it anywhere.
if [ -z "${SYNOD:-}" ] && [ -f "$programs/../../Cargo.toml" ] && [ "$programs" -ef "$programs/../../examples/chain" ]; then
    cd "$programs/../.." || exit
    bold '$ cargo build --locked --bin synod'
    cargo build --locked --bin synod
    SYNOD=${CARGO_TARGET_DIR:-target}/debug/synod
fi
binary=$(command -v "${SYNOD:-synod}") || { echo "there is no program ${SYNOD:-synod}" >&2; exit 1; }
binary=$(realpath "$binary")

folder=$(realpath "$(mktemp -d -t chain.XXXXXX)")
trap clean_up EXIT
trap 'exit 130' INT
cd "$folder" || exit
cp "$programs"/{node.toml,rates.pl,shop.pl,sender.c} .
mkdir bin
ln -s "$binary" bin/synod
unset "${!SYNOD_@}"
export PATH=$folder/bin:$PATH LC_ALL=C

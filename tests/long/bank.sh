# Nodes that run examples/bank.pl, and customers who all use one account. To be sourced in a network namespace.
# shellcheck shell=bash
set -euo pipefail
ip link set lo up
scratch=$(mktemp -d)
declare -A pid binary port=([a]=4001 [b]=4002 [c]=4003 [d]=4004)
customers=()
trap 'kill -9 "${pid[@]}" "${customers[@]}" 2>/dev/null || true; wait 2>/dev/null; rm -rf "$scratch"' EXIT

fail() { echo "$*" >&2; exit 1; }
on() { "${binary[$1]}" --data "$scratch/$1" "${@:2}"; }
says() { [[ $("${@:2}" 2>&1) == *"$1"* ]]; }
await() {
    local end=$((SECONDS + 120))
    until "$@" >/dev/null 2>&1; do
        ((SECONDS < end)) || fail "never: $*"
        sleep 0.1
    done
}
start() {
    binary[$1]=$2
    "$2" --data "$scratch/$1" up --node "$1" --no-mdns --listen "/ip4/127.0.0.1/tcp/${port[$1]}" >>"$scratch/$1.log" 2>&1 &
    pid[$1]=$!
    await on "$1" status
}
stop() {
    kill "-${2:-TERM}" "${pid[$1]}"
    wait "${pid[$1]}" 2>/dev/null || true
    unset "pid[$1]"
}
post() { curl -sf -m 30 --unix-socket "$scratch/$1/control.sock" -H 'Accept: application/json' "http://synod/v1/$2" -d "$3"; }
has_voters() { [ "$(on a space members | grep -c ' voter ')" = "$1" ]; }

# agree NODE PREDICATE...: waits until that node's own copy has the same facts as the space.
agree() {
    local predicate
    for predicate in "${@:2}"; do await has_same_facts "$1" "$predicate"; done
}
has_same_facts() { on a facts "$2" >"$scratch/facts" && on "$1" facts --local "$2" | cmp - "$scratch/facts"; }

# run_on NODE FILE: the variable ENGINE may name an engine.
run_on() { on "$1" run --detach "$2" --engine "${ENGINE:-scryer}" --allow-http 127.0.0.1 >/dev/null; }

# open_bank BINARY NODE...: the variable `program` may name another bank.
open_bank() {
    nodes=("${@:2}")
    local node
    for node in "${nodes[@]}"; do start "$node" "$1"; done
    on a space create bank
    for node in "${nodes[@]:1}"; do on "$node" space join "$(on a space ticket 2>/dev/null)" 2>/dev/null; done
    await has_voters "${#nodes[@]}"
    for node in "${nodes[@]}"; do run_on "$node" "${program:-examples/bank.pl}"; done
    for event in 'open(alice)' 'open(bob)' 'deposit(alice, 1000000)'; do on a broadcast "$event"; done
    for node in "${nodes[@]}"; do await on "$node" query --agent bank 'account(alice, 1000000)'; done
    for node in "${nodes[@]}"; do
        customer "$node" broadcast '"term": "deposit(alice, 1)"' & customers+=($!)
        customer "$node" transact '"agent": "bank", "goal": "transfer(alice, bob, 1)"' & customers+=($!)
    done
} >/dev/null

# Sends each request under its number until it is acknowledged, and notes it then.
customer() {
    local session seq=0 acknowledged='"succeeded":true'
    # An unknown outcome of a broadcast has status 200, too.
    [ "$2" = transact ] || acknowledged='"outcome":"committed"'
    session=$(post "$1" session '{"label": "customer"}' | jq .session)
    until [ -e "$scratch/closed" ]; do
        await says "$acknowledged" post "$1" "$2" "{$3, \"once\": {\"session\": $session, \"seq\": $((seq + 1)), \"acked\": $seq}}"
        seq=$((seq + 1))
        echo >>"$scratch/$1.$2"
        [ -z "${pace:-}" ] || sleep "$pace"
    done
}
count() { cat "$@" 2>/dev/null | wc -l || true; }
has_reached() { (($(count "$1") >= $2)); }

# Waits until the customers of these nodes have been served some more.
serve() {
    local node file
    for node; do
        for file in "$scratch/$node".{broadcast,transact}; do await has_reached "$file" $(($(count "$file") + 5)); done
    done
}

close_bank() {
    touch "$scratch/closed"
    local customer node deposits transfers balances
    for customer in "${customers[@]}"; do wait "$customer"; done
    customers=()
    deposits=$(count "$scratch"/*.broadcast) transfers=$(count "$scratch"/*.transact)
    balances="account(alice, $((1000000 + deposits - transfers))), account(bob, $transfers)"
    # Events are handled in order, so this one shows that all deposits are.
    on a broadcast 'open(last)' >/dev/null
    for node in "${nodes[@]}"; do
        await on "$node" query --agent bank 'account(last, 0)'
        on "$node" query --agent bank "$balances" >/dev/null ||
            fail "after $deposits deposits and $transfers transfers, $node has $(on "$node" facts 'account(_, _)')"
    done
    echo "$deposits deposits and $transfers transfers, each counted once on ${nodes[*]}"
}

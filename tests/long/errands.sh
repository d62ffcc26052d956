# Batches of work that waits: the workflows of errands.pl, and an activity of fees.pl. To be sourced after bank.sh.
# shellcheck shell=bash disable=SC2034,SC2154 # It shares variables with bank.sh.
declare -A waiting
batches=()
errands() { on a "$1" --agent errands "$2"; }

start_supplier() {
    mkdir "$scratch/gates"
    touch "$scratch/gates/open"
    python3 tests/long/supplier.py "$scratch/gates" >"$scratch/attempts" &
    pid[supplier]=$!
}

# begin BATCH NAP
begin() {
    errands transact "begin($1, $2)"
    on a broadcast "charge($1)"
    waiting[$1]=yes
    batches+=("$1")
} >/dev/null

# Waits until all batches wait where they should, and each of their pending activities has been tried once more.
retry_all() {
    local seen batch name
    seen=$(count "$scratch/attempts")
    for batch in "${!waiting[@]}"; do
        await errands query "is_waiting($batch)"
        for name in fee pay left right refund; do await is_tried_after "$seen" "/$batch/$batch/$name"; done
    done
}
is_tried_after() { grep -q "^$2 " < <(tail -n "+$(($1 + 1))" "$scratch/attempts"); }

# finish BATCH...
finish() {
    local batch
    for batch; do
        touch "$scratch/gates/$batch"
        errands transact "release($batch)" >/dev/null
        unset "waiting[$batch]"
    done
    for batch; do await has_ended "$batch"; done
}
has_ended() { errands query "has_ended($1)" && [ "$(on a facts "charged($1, _)")" = "charged($1,ok)." ]; }

# Finishes all batches. Each has nine activities, which the supplier must have seen under nine keys of their own.
close_errands() {
    finish "${!waiting[@]}"
    local batch node fields attempts=$scratch/attempts activities=$((9 * ${#batches[@]}))
    for batch in "${batches[@]}"; do has_ended "$batch" >/dev/null || fail "the batch $batch has changed after its end"; done
    for node in "${nodes[@]}"; do agree "$node" did napped ended charged; done
    for fields in 1 2 1,2; do
        [ "$(distinct "$fields" <"$attempts")" = "$activities" ] ||
            fail "$activities activities have used these idempotency keys: $(cut -d ' ' -f 1,2 "$attempts" | sort | uniq -c)"
    done
    [ "$(grep ' 200$' "$attempts" | distinct 1)" = "$activities" ] || fail "an activity has a result without an effect"
    echo "$((6 * ${#batches[@]})) workflows, each with its result and each step once"
    echo "$activities activities in $(count "$attempts") attempts, each with one key"
}
distinct() { cut -d ' ' -f "$1" | sort -u | wc -l; }

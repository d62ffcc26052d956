# An ordered tunnel that carries the numbers of sensor.py to readings.pl. To be sourced after bank.sh.
# shellcheck shell=bash disable=SC2034,SC2154 # It shares variables with bank.sh.

# start_sensor NODE: that node captures.
start_sensor() {
    on "$1" tunnel add readings --group 239.0.0.2 --port 20005 --lo --order bank >/dev/null 2>&1
    python3 tests/long/sensor.py "$scratch/sent" "$scratch/answered" &
    pid[sensor]=$!
}
captures() { on "$1" tunnel list --json | jq -e 'select(.name == "readings").captured.datagrams > 0'; }

# phase lossless|lossy NAME: a phase begins. The datagram that is on its way still belongs to the one before.
phase() {
    local last=$(($(count "$scratch/sent") + 1))
    await has_reached "$scratch/sent" "$last"
    echo "$last $*" >>"$scratch/phases"
}

# Waits for the answer to a datagram that is yet to be sent.
hear() { await is_answered_after "$(count "$scratch/sent")"; }
is_answered_after() { (($(tail -n 1 "$scratch/answered") > $1 + 1)); }

close_readings() {
    local node last
    last=$(count "$scratch/sent")
    # Datagrams keep their order, so all up to the last are in the log by then, or lost.
    hear
    stop sensor
    for node in "${nodes[@]}"; do agree "$node" reading; done
    on a facts reading | tr -dc '0-9\n' >"$scratch/readings"
    sort --check --numeric-sort --unique "$scratch/readings" || fail "a datagram is there twice, or out of order"
    ! grep -vxFf "$scratch/readings" "$scratch/answered" || fail "these datagrams were acknowledged, and are lost"
    echo "$(count "$scratch/readings") datagrams are facts, once and in order; $(count "$scratch/answered") were answered"
    awk -v last="$last" '
        FILENAME ~ /readings$/ { kept[$1]; next }
        { after[++phases] = $1; kind[phases] = $2; $1 = $2 = ""; name[phases] = $0 }
        END {
            after[phases + 1] = last
            print "  sent  lost"
            for (p = 1; p <= phases; p++) {
                lost = 0
                for (n = after[p] + 1; n <= after[p + 1]; n++) lost += !(n in kept)
                is_wrong = lost && kind[p] == "lossless"
                printf "%6d%6d%s%s\n", after[p + 1] - after[p], lost, name[p], is_wrong ? "  <- must lose none" : ""
                wrong += is_wrong
            }
            exit wrong > 0
        }' "$scratch/readings" "$scratch/phases" || fail "datagrams were lost while the new version captured them"
}

# shellcheck shell=bash
# Functions for sessions that start quorated themselves, with other options for each node. Node N has the ports that it would have in a local
# cluster, the directory ./nodeN and the log ./nodeN.log. Its secret is $SECRET; an empty one is none.
SECRET='the secret of the sessions'
node_pids=() node_flags=()

# peer N: where node N listens for other nodes. members N...: the list of members with these nodes.
peer() { echo "127.0.0.1:$((PORT + 9 + $1))"; }
members() { for n; do echo "$n=$(peer "$n")"; done | paste -sd,; }

# plan_nodes COUNT [FLAG...]: from now on, nodes 1 to COUNT start as the members of one cluster, with these flags.
plan_nodes() {
    local n
    # shellcheck disable=SC2046 # a word for each node
    for n in $(seq "$1"); do node_flags[n]="--id $n --members $(members $(seq "$1")) ${*:2}"; done
}

# start_node N [FLAG...]: starts node N in the background. The flags count for this start only, and win over the planned ones.
start_node() {
    # shellcheck disable=SC2086 # several flags
    env ${SECRET:+"QUORATE_SECRET=$SECRET"} quorated --dir "node$1" --http "127.0.0.1:$((PORT + $1 - 1))" --listen "$(peer "$1")" --ballast-bytes 0 \
        ${node_flags[$1]} "${@:2}" >>"node$1.log" 2>&1 &
    node_pids[$1]=$!
}

# start_nodes N...: starts them, and waits until they are ready. nodes COUNT [FLAG...]: plans and starts a cluster.
start_nodes() {
    local n
    for n; do start_node "$n" || return; done
    ready "$@"
}
# shellcheck disable=SC2046 # a word for each node
nodes() { plan_nodes "$@" && start_nodes $(seq "$1"); }

# let_grow [FLAG...]: restarts node 1 with the option join, without which no node is added. The flags are those of start_node.
let_grow() { node_flags[1]+=" --join $(peer 2)" && stop_nodes 1 && start_node 1 "$@" && ready 1; }

# signal_nodes SIGNAL N...
signal_nodes() {
    local n
    for n in "${@:2}"; do kill "-$1" "${node_pids[n]}" || return; done
}

# ended N: waits for the end of node N. Prints the end of its log, and has its exit status.
ended() {
    local status=0
    wait "${node_pids[$1]}" 2>/dev/null || status=$?
    unset "node_pids[$1]"
    tail -n 5 "node$1.log"
    return $status
}

# stop_nodes [N...]: these nodes, or all that were started, must end with status 0 after SIGTERM.
stop_nodes() {
    local n
    [ $# -gt 0 ] || set -- "${!node_pids[@]}"
    signal_nodes TERM "$@" || return
    for n; do ended "$n" >"$HOME/.last" || { echo "node $n: status $?" && cat "$HOME/.last" && return 1; }; done
}

# kill_nodes N...: SIGKILL.
kill_nodes() {
    local n
    signal_nodes KILL "$@" || return
    for n; do ended "$n" >/dev/null || [ $? = 137 ] || return; done
}

# at N WORD...: quorate WORD... with node N as the endpoint.
at() { QUORATE_ENDPOINT=$(url "$1") quorate "${@:2}"; }

# answers N STATUS PATH [OPTION...]: node N must answer curl with STATUS. Prints the body. Asks again for a minute while the answer is 503 or none.
answers() {
    local end=$((SECONDS + 60)) got
    until got=$(curl -s -m 60 -w '%{http_code}' "$(url "$1")$3" "${@:4}"); [ "${got: -3}" = "$2" ]; do
        if [[ $got != *503 && $got != *000 ]] || ((SECONDS >= end)); then
            echo "node $1 answers $3 with ${got: -3}, not $2: ${got%???}" >&2
            return 1
        fi
        sleep 0.1
    done
    echo "${got%???}"
}

# fault N WORD...: injects a fault of docs/reference/faults.md into node N, which needs --test-faults true.
fault() { answers "$1" 200 /faults --json "{\"fault\": \"${*:2}\"}" >/dev/null; }

# ready N...: waits until these nodes serve requests.
ready() {
    local n
    for n; do answers "$n" 200 /readyz >/dev/null || return; done
}

# logged N TEXT [TIMES]: waits until the log of node N has TEXT, in so many lines.
logged() { eventually "[ \$(grep -cF -- ${2@Q} node$1.log) -ge ${3:-1} ]" || { tail -n 20 "node$1.log" && return 1; }; }

# state N KEY: what node N says of itself in /status, such as term or log.first. {KEY,KEY} gives several.
state() { curl -sf -m 60 -w '\n' "$(url "$1")/status?key=quorate.$2" | tr -d '"' | paste -sd' '; }

# leading: the node that leads, as soon as one does. following: another one.
leading() { eventually "for n in ${!node_pids[*]}; do [ \"\$(state \$n '{state,ready}')\" != 'leader true' ] || { echo \$n; exit; }; done; false"; }
following() { printf '%s\n' "${!node_pids[@]}" | grep -vx "$(leading)" | sed -n 1p; }

# voters_are ID...: waits until the members are these voters, and no change is under way.
voters_are() {
    eventually "at \$(leading) member list --json | grep -oP '\"id\":\d+|\"role\":\"\w+\"|\"settled\":\w+' | cut -d: -f2 | xargs | tee /dev/stderr |
        grep -qx '$(printf '%s voter true\n' "$@" | xargs)'" >&2
}

# settled: waits until all nodes that were started are ready and have applied the same log, with the same digest.
settled() {
    eventually "for n in ${!node_pids[*]}; do state \$n '{ready,log.last,applied,digest}'; done |
        awk '{ print } \$1 != \"true\" || \$2 != \$3 || (NR > 1 && \$0 != last) { bad = 1 } { last = \$0 } END { exit bad }'" >&2
}

# rows_at N SQL: the rows of a SELECT in the database of node N as JSON, or the error. everywhere SQL: of all nodes; one line if they agree.
rows_at() { answers "$1" 200 '/db/query?level=none' -G --data-urlencode "q=$2" | grep -oP '"(values|error)":\K.*(?=}]})'; }
everywhere() { settled && for n in "${!node_pids[@]}"; do rows_at "$n" "$1" || echo "no rows from node $n"; done | uniq; }

# start_traffic [BYTES]: clients write values of this size to nodes 1 to 3, and read them (see traffic). more_traffic COUNT: waits for so many
# more acknowledged writes, and for a read. check_traffic: stops the clients; each node must have what they were told.
start_traffic() {
    : >writes && : >reads
    "$SOURCE/tests/sessions/traffic" run "${1:-300}" "$(url 1)" "$(url 2)" "$(url 3)" 2>complaints &
    traffic_pid=$!
}
more_traffic() {
    eventually "[ \$(grep -c acknowledged writes) -ge $(($(grep -c acknowledged writes) + $1)) ] && [ \$(wc -l <reads) -gt $(wc -l <reads) ]"
}
check_traffic() {
    local n
    [ -z "$traffic_pid" ] || { kill "$traffic_pid" && wait "$traffic_pid"; } || { cat complaints && return 1; }
    traffic_pid=
    settled || return
    for n in "${!node_pids[@]}"; do "$SOURCE/tests/sessions/traffic" check "$(url "$n")" || return; done
}

# has_condition NAME, lacks_condition NAME: wait until all places show this condition of nodes 1 to 3, or none does (see condition).
has_condition() { "$SOURCE/tests/sessions/condition" has "$1" "$(url 1)" "$(url 2)" "$(url 3)"; }
lacks_condition() { "$SOURCE/tests/sessions/condition" lacks "$1" "$(url 1)" "$(url 2)" "$(url 3)"; }

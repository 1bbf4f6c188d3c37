# Functions for servers that a script starts for a measurement. Sourced.

# free_ports N: that many TCP ports, one a line, which no socket of this machine uses now. Opens no connection.
free_ports() {
    cat /proc/net/tcp* | awk -v wanted="$1" -v seed="$SRANDOM" '
        { split($2, address, ":"); used[address[2]] = 1 }
        END {
            srand(seed)
            while (wanted > 0) {
                port = 20000 + int(rand() * 10000)
                if (!(sprintf("%04X", port) in used)) { used[sprintf("%04X", port)] = 1; print port; wanted-- }
            }
        }'
}

# tree_cpu_us PID...: CPU time of these processes and of all their descendants, in microseconds. Children that have ended
# count, too: the kernel adds their time to their parent's.
tree_cpu_us() {
    cat /proc/[0-9]*/stat 2>/dev/null | awk -v roots="$*" -v ticks="$(getconf CLK_TCK)" '
        { pid = $1; sub(/^.*\) /, ""); parent[pid] = $2; time[pid] = $12 + $13 + $14 + $15 }
        END {
            count = split(roots, list, " ")
            for (i = 1; i <= count; i++) root[list[i]] = 1
            for (pid in time) {
                for (p = pid; p in parent && !(p in root); p = parent[p]) { }
                if (p in root) sum += time[pid]
            }
            printf "%.0f\n", sum * 1000000 / ticks
        }'
}

# end_servers SIGNAL PID...: ends children of this shell and waits for them; after 10 seconds with SIGKILL.
end_servers() {
    local signal=$1 pid deadline=$((SECONDS + 10))
    shift
    {
        kill -s "$signal" "$@" || true
        for pid; do
            while kill -0 "$pid" && [ $SECONDS -lt $deadline ]; do sleep 0.05; done
            kill -s KILL "$pid" || true
            wait "$pid" || true
        done
    } 2>/dev/null # the shell also reports there whom it ended
}

# wait_until SECONDS COMMAND...
wait_until() {
    local deadline=$((SECONDS + $1))
    shift
    until "$@"; do
        [ $SECONDS -lt $deadline ] || { echo "${0##*/}: not within the time allowed: $*" >&2; return 1; }
        sleep 0.05
    done
}

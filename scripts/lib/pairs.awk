# Summary of measurements of systems that ran in turn, round after round.
#
#   awk -v first=NAME [-v markdown=1] [-v grid=1] -f pairs.awk FILE...
#
# Each line of input: WORK CLIENTS ROUND SYSTEM RATE P50_MS P99_MS CPU_US CLIENT_CPU_US ERRORS, CPU for each operation.
# Prints for each WORK and number of CLIENTS the medians of each system. Then the ratios of FIRST to each other system: the
# median of the ratios of each round, in brackets the least and the most. Markdown has only the ratio of the rates, as a column.
# GRID adds a table with a column for each number of clients, and the geometric means of each round's ratios. Markdown then has only that.
function sort_numbers(a, n,   i, j, x) {
    for (i = 2; i <= n; i++) { x = a[i]; for (j = i - 1; j > 0 && a[j] > x; j--) a[j + 1] = a[j]; a[j + 1] = x }
}
function median(a, n) { return n % 2 ? a[(n + 1) / 2] : (a[n / 2] + a[n / 2 + 1]) / 2 }
function middle(row, name, what,   i, n, a) {
    for (i = 1; i <= rounds; i++) if ((row, round[i], name, what) in value) a[++n] = value[row, round[i], name, what]
    sort_numbers(a, n)
    return n ? median(a, n) : 0
}
function spread(a, n) {
    if (!n) return "-"
    sort_numbers(a, n)
    return sprintf("%.2f (%.2f-%.2f)", median(a, n), a[1], a[n])
}
# 0 unless that round has both figures.
function round_ratio(row, i, name, what) {
    if (!((row, round[i], first, what) in value && (row, round[i], name, what) in value) || value[row, round[i], name, what] <= 0) return 0
    return value[row, round[i], first, what] / value[row, round[i], name, what]
}
function ratio(row, name, what,   i, n, a, times) {
    for (i = 1; i <= rounds; i++) if ((times = round_ratio(row, i, name, what)) > 0) a[++n] = times
    return spread(a, n)
}
# Of the works that were measured with each number of clients.
function mean_ratio(clients, name,   i, j, n, a, times, logs, factors) {
    for (i = 1; i <= rounds; i++) {
        logs = factors = 0
        for (j = 1; j <= work_count; j++) {
            times = round_ratio(row_of(works[j], clients), i, name, "rate")
            if (times > 0 && columns_of[works[j]] == column_count) { logs += log(times); factors++ }
        }
        if (factors) a[++n] = exp(logs / factors)
    }
    return spread(a, n)
}
function print_row(a, b, c, d, e, f, g) {
    printf "%-" width "s %-" name_width "s %-18s %-18s %-18s %-18s %s\n", a, b, c, d, e, f, g
}
function decimals(x) { return sprintf(x < 10 ? "%.2f" : "%.1f", x) }
function print_head() {
    if (!markdown) print_row("", "", "operations/s", "p50", "p99", "CPU of all nodes", "CPU of the client")
    else if (system_count == 1) print "| work | operations/s | p50, ms | p99, ms | CPU of nodes, us | of client |\n|---|---|---|---|---|---|"
    else print "| work | system | operations/s | ratio | p50, ms | p99, ms | CPU of nodes, us | of client |\n|---|---|---|---|---|---|---|---|"
}
function print_system(label, row, name,   rate, p50, p99, cpu, client) {
    rate = sprintf("%.0f", middle(row, name, "rate"))
    p50 = decimals(middle(row, name, "p50")); p99 = decimals(middle(row, name, "p99"))
    cpu = sprintf("%.0f", middle(row, name, "cpu")); client = sprintf("%.0f", middle(row, name, "client"))
    if (!markdown) { print_row(label, name, rate, p50 " ms", p99 " ms", cpu " us", client " us"); return }
    if (system_count > 1) rate = name " | " rate " | " (name == first ? "" : ratio(row, name, "rate"))
    printf "| %s | %s | %s | %s | %s | %s |\n", label, rate, p50, p99, cpu, client
}
function row_of(work, clients) { return work ", " clients (clients == 1 ? " client" : " clients") }
# The rate of FIRST and its ratios to the others.
function grid_cell(work, clients,   row, j, times, ratios) {
    row = row_of(work, clients)
    for (j = 1; j <= system_count && (row in has_row); j++) {
        times = ratio(row, systems[j], "rate") + 0
        if (systems[j] == first || times == 0) continue
        ratios = ratios (ratios == "" ? "" : "; ") sprintf("%.2f", times)
    }
    return row in has_row ? sprintf("%.0f", middle(row, first, "rate")) (ratios == "" ? "" : " (" ratios ")") : ""
}
function print_grid(   i, j, line, rule) {
    for (i = 1; i <= column_count; i++) { line = line " " columns[i] (columns[i] == 1 ? " client |" : " clients |"); rule = rule "---|" }
    print "| work |" line "\n|---|" rule
    for (j = 1; j <= work_count; j++) {
        line = "| " works[j] " |"
        for (i = 1; i <= column_count; i++) line = line " " grid_cell(works[j], columns[i]) " |"
        print line
    }
    for (j = 1; j <= system_count; j++) {
        line = "| geometric mean of the ratios to " systems[j] " |"
        for (i = 1; i <= column_count; i++) line = line " " mean_ratio(columns[i], systems[j]) " |"
        if (systems[j] != first) print line
    }
}
NF == 10 {
    gsub(/_/, " ", $1)
    row = row_of($1, $2)
    if (!($1 in columns_of)) works[++work_count] = $1
    if (!($2 in has_column)) { has_column[$2] = 1; columns[++column_count] = $2 }
    if (!(row in has_row)) { has_row[row] = 1; rows[++row_count] = row; columns_of[$1]++ }
    if (length(row) + 1 > width) width = length(row) + 1
    if (length(first " / " $4) + 1 > name_width) name_width = length(first " / " $4) + 1
    if (!($3 in has_round)) { has_round[$3] = 1; round[++rounds] = $3 }
    if (!($4 in has_system)) { has_system[$4] = 1; systems[++system_count] = $4 }
    value[row, $3, $4, "rate"] = $5; value[row, $3, $4, "p50"] = $6; value[row, $3, $4, "p99"] = $7
    value[row, $3, $4, "cpu"] = $8; value[row, $3, $4, "client"] = $9
    errors[$4] += $10
}
END {
    grid = grid && (first in has_system)
    if (markdown && grid) row_count = 0
    else print_head()
    for (i = 1; i <= row_count; i++) {
        row = rows[i]
        label = row
        for (j = 0; j <= system_count; j++) {
            name = j ? systems[j] : first
            if ((j && name == first) || middle(row, name, "rate") == 0) continue
            print_system(label, row, name)
            label = ""
        }
        for (j = 1; j <= system_count; j++) {
            if (markdown || systems[j] == first || ratio(row, systems[j], "rate") == "-") continue
            print_row("", first " / " systems[j], ratio(row, systems[j], "rate"), ratio(row, systems[j], "p50"),
                ratio(row, systems[j], "p99"), ratio(row, systems[j], "cpu"), ratio(row, systems[j], "client"))
        }
    }
    if (grid && !markdown) print ""
    if (grid) print_grid()
    for (name in errors) if (errors[name] > 0) printf grid ? "\n%s had %d conflicts.\n" : "%s: %d requests failed\n", name, errors[name]
}

# What scripts that measure share: options, progress, results and tables. Sourced from the root of the checkout.
#
# A measurement is a line "WORK CLIENTS ROUND SYSTEM RATE P50_MS P99_MS CPU_US CLIENT_CPU_US ERRORS" (pairs.awk).

measurement_options="\
    --rounds N         how often everything is measured; the table has medians
    --seconds N        how long each figure is measured; 3
    --results FILE     append each measurement to FILE, and print the table of all that it has
    --show FILE        measure nothing: print the table of that file
    --markdown         print it as Markdown
    --document         write it to docs/performance.md, too"

rounds=5 seconds=3 results='' markdown=0 document=0 shown=''
# measurement_option WORDS...: reads one option and sets $taken to the number of its words, 0 if it is another. Exits if the value is wrong.
measurement_option() {
    taken=2
    case $1 in
    --rounds | --seconds)
        [[ ${2:-} =~ ^[1-9][0-9]{0,5}$ ]] || usage
        declare -g "${1#--}=$2"
        ;;
    --results | --show)
        [ -n "${2:-}" ] || usage
        if [ "$1" = --show ]; then shown=$2; else results=$(realpath "$2"); fi
        ;;
    --markdown) markdown=1 taken=1 ;;
    --document) document=1 taken=1 ;;
    *) taken=0 ;;
    esac
}

# progress WORDS: what is measured now; in place on a terminal.
progress() {
    if [ -t 1 ]; then printf '\r\033[K   %4ds  %s' $SECONDS "$*"; else printf '   %4ds  %s\n' $SECONDS "$*"; fi
}
progress_end() { if [ -t 1 ]; then printf '\r\033[K'; fi; }

# bench_figures: from the JSON that comes in: rate, p50, p99, CPU of nodes and client, errors.
bench_figures() {
    sed -nE 's/.*"errors":([0-9]+).*"ops_per_second":([0-9.]+).*"p50_ms":([0-9.]+).*"p99_ms":([0-9.]+).*"client_cpu_us_per_op":([0-9.]+).*"nodes_cpu_us_per_op":([0-9.]+).*/\2 \3 \4 \6 \5 \1/p'
}

# last_round FILE: of the measurements there; 0 if there are none.
last_round() { if [ -s "$1" ]; then awk '$3 > last { last = $3 } END { print last + 0 }' "$1"; else echo 0; fi; }

# show_table FIRST FILE [SECTION]: prints the medians of FILE, ratios of system FIRST to the others. With --document they also take the place
# of what is in docs/performance.md between "<!-- SECTION" and "<!-- end -->".
show_table() {
    local page=docs/performance.md grid=0
    [ "${3:-}" != transactions ] || grid=1
    awk -v first="$1" -v markdown=$markdown -v grid=$grid -f scripts/lib/pairs.awk "$2"
    [ $document = 1 ] || return 0
    {
        echo "$(cut -d ' ' -f 3 "$2" | sort -u | wc -l) rounds, $seconds seconds for each figure." | sed 's/^1 rounds/1 round/'
        echo
        awk -v first="$1" -v markdown=1 -v grid=$grid -f scripts/lib/pairs.awk "$2"
    } >"$page.table"
    awk -v begin="<!-- $3" -v table="$page.table" '
        $0 == "<!-- end -->" { inside = 0 }
        !inside { print }
        index($0, begin) == 1 { inside = 1; print ""; while ((getline line <table) > 0) print line; print "" }' "$page" >"$page.new"
    rm "$page.table"
    mv "$page.new" "$page"
}

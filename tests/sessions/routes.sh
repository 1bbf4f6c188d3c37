# shellcheck shell=bash
# For sessions about HTTP routes, which begin with: . "$SOURCE/tests/sessions/routes.sh"
#
#   $ PUT /v1/kv/app/k value -H 'If-Match: "1"' | gives 200 '{"version":2,...}' 'ETag: "2"'

# node [FLAG...]: starts one node with these flags of quorated, and waits until it has its stores.
node() { cluster 1 -- --request-timeout 50s "$@" && eventually 'quorate call queue.stats queue=none' >/dev/null; }

# METHOD TARGET [BODY] [OPTION...]: sends a request with these options of curl, as `http` does. The body @FILE is that file.
GET() { request "$@"; }
HEAD() { request "$@" --head && : >answer; }
OPTIONS() { request "$@" -X OPTIONS; }
POST() { request "$@" -X POST; }
PUT() { request "$@" -X PUT; }
PATCH() { request "$@" -X PATCH; }
DELETE() { request "$@" -X DELETE; }
request() {
    [[ ${2--} == -* ]] || set -- "$1" --data-binary "${@:2}"
    echo "$*" >asked && : >answer && curl -s -m 60 -o answer -D head -w '%{http_code}\n' --globoff --path-as-is \
        -H Content-Type: "${QUORATE_ENDPOINT%%,*}$1" "${@:2}"
}

# REQUEST | gives STATUS [BODY [HEADER...]]: fails unless the answer has this status, this body apart from a newline at its end, and each
# header "NAME: VALUE". "no NAME": it has no such header. In bodies and values, ... stands for any text.
gives() {
    local status body want ok=true
    read -rd '' status
    [ "${2-...}" = ... ] || IFS= read -rd '' body <answer
    [ "$status" = "$1" ] && fits "${body%$'\n'}" "${2-...}" || ok=false
    for want in "${@:3}"; do
        header "${want#no }" >/dev/null && [[ $want != no\ * ]] && fits "$header" "${want#*: }" && continue
        [[ $want == no\ * && -z ${header+set} ]] || ok=false
    done
    $ok || { printf 'asked: %s\nexpected: %s\n' "$(<asked)" "$*" && cat head answer && return 1; } >&2
}

# header NAME: prints the value of a header of the last answer, and keeps it in $header.
header() {
    local line name=${1%%:*}
    unset -v header
    while IFS=$'\r' read -r line _; do
        [[ ${line,,} != "${name,,}: "* ]] || { header=${line#*: } && echo "$header" && return; }
    done <./head
    return 1
}

# fits TEXT PATTERN
fits() {
    local glob=$2 special
    for special in \\ '[' '*' '?' '('; do glob=${glob//"$special"/"\\$special"}; done
    # shellcheck disable=SC2053 # it is a pattern
    [[ $1 == ${glob//.../*} ]]
}

# letters N: prints N letters.
letters() { head -c "$1" /dev/zero | tr '\0' x; }

# connect TEXT: sends TEXT, with escapes such as \r\n, to the node on a new connection, which is descriptor 3. disconnect closes it.
connect() { exec 3<>"/dev/tcp/127.0.0.1/$PORT" && printf '%b' "$1" >&3; }
disconnect() { exec 3>&-; }

# refused TEXT [FLAG...]: quorated must end with status 2 and say TEXT, when these flags are added to those of a cluster of one. An empty
# QUORATE_MEMBERS or QUORATE_SECRET leaves that option out.
refused() {
    local status=0 members=${QUORATE_MEMBERS-1=127.0.0.1:$((PORT + 21))} secret=${QUORATE_SECRET-correct horse battery}
    env -u QUORATE_MEMBERS -u QUORATE_SECRET ${members:+"QUORATE_MEMBERS=$members"} ${secret:+"QUORATE_SECRET=$secret"} \
        timeout 20 quorated --id 1 --dir refused --http "127.0.0.1:$((PORT + 20))" "${@:2}" 2>said || status=$?
    [ $status = 2 ] && fits "$(<said)" "...$1..." && return
    echo "quorated ${*:2}: expected status 2 and \"$1\", got $status and: $(<said)" >&2 && return 1
}

# shellcheck shell=bash
# For sessions: content in all stores, and clients that write to them. All of it works with the release fc6d3a2, whose command line is in $OLD.

# The command versions of the last release and of today.
# shellcheck disable=SC2034 # the sessions use them
OLD_VERSION=6 NEW_VERSION=7

old() { "$OLD/quorate" "$@"; }

# calls PROCEDURE JSON...: calls each procedure with its parameters. The key makes it safe to ask again after an election.
calls() {
    while [ $# -gt 0 ]; do
        answers 1 200 "/v1/call/$1" -d "$2" -H "Idempotency-Key: $EPOCHREALTIME" >answer || return
        shift 2
    done
}

# fill: tables, keys, stores, procedures, rules, imports and blobs. The blob is the file ./numbers, which it writes if there is none.
fill() (
    set -e
    eventually "old call queue.configure queue=mail attempts:=1"
    sed 's/$/;/' "$SOURCE/tests/formats/content.sql" | old sql
    old sql "CREATE TABLE accounts (id TEXT PRIMARY KEY, money INTEGER)" "INSERT INTO accounts VALUES ('ada', 1000), ('bob', 0)" \
        "CREATE TABLE visits (id INTEGER PRIMARY KEY, at TEXT, person TEXT, note TEXT)" \
        "INSERT INTO visits VALUES (1, '2001-01-01 00:00:00', 'ada', 'old'), (2, '2999-01-01 00:00:00', 'bob', 'new')"
    echo "SELECT assert((SELECT money FROM accounts WHERE id = :payer) >= :amount, 'conflict', 'not enough money');
        UPDATE accounts SET money = money + iif(id = :payer, -:amount, :amount); SELECT money FROM accounts WHERE id = :payer" >pay.sql
    old procedure put pay pay.sql --parameters "payer, amount=1"
    calls changes.enable '{"table":"accounts"}'
    calls pay '{"payer":"ada"}' changes.commit "{\"table\":\"accounts\",\"group\":\"g\",$(grep -oP '"position":[0-9]+' answer)}" \
        queue.put '[{"queue":"mail","body":"first"},{"queue":"mail","body":"second","key":"k"},{"queue":"mail","body":"later","delay":"7d"}]' \
        queue.take '{"queue":"mail","visible":"6h"}' \
        log.append '[{"log":"steps","body":"one"},{"log":"steps","body":{"n":2}}]' log.commit '{"log":"steps","group":"g","position":1}' \
        usage.record '[{"id":"u1","agent_id":"a","metrics":{"tokens":120,"cost":"0.1"}},{"id":"u2","agent_id":"a","consumer_id":"c","metrics":{"cost":"0.2"}}]' \
        kv.put '[{"ns":"app","key":"doc","value":{"a":1}},{"ns":"app","key":"brief","value":"x","ttl":"7d"}]' \
        kv.patch '{"ns":"app","key":"doc","patch":{"b":2}}' task.claim '{"task":"t","agent":"a","lease":"6h"}'
    grep -oP '"token":\K[0-9]+' answer >token
    calls task.save "{\"task\":\"t\",\"token\":$(<token),\"data\":\"saved\",\"lease\":\"6h\"}"
    [ -e numbers ] || seq 100000 >numbers
    old blob put files/numbers numbers
    printf 'code,price\n007,1.5\n010,2\n' >prices.csv
    old import prices.csv --table prices
    echo '{"id":7,"tags":["a"]}' | old import --jsonl - --table documents --key id
    answers 1 200 /db/execute -H 'Idempotency-Key: once' -d "[\"INSERT INTO word VALUES ('once', 0)\"]"
    old rule add visits --time at:iso --after 30d --replace note:removed --subject person
    old rule confirm visits
    eventually "old sql 'SELECT note FROM visits' | grep removed"
) >fill.log

# fill_third: behind fill, what the release 5aa4fa1 has added to the stores.
fill_third() {
    calls queue.put '[{"queue":"urgent","body":"low"},{"queue":"urgent","body":"high","priority":5},{"queue":"asked","body":"question","keep":"7d"}]' \
        queue.take '{"queue":"asked","visible":"6h"}' || return
    grep -oP '"id":\K[0-9]+' answer >asked
    calls queue.ack "{\"id\":$(<asked),\"lease\":$(grep -oP '"lease":\K[0-9]+' answer),\"result\":\"the result\"}" \
        changes.enable_keys '{"ns":"settings"}' kv.put '{"ns":"settings","key":"mode","value":"followed"}' &&
        echo 'SELECT 1' | old procedure put -q yearly - --cron '0 3 29 2 *'
}

# goes_on_third: these parts continue where fill_third has left them.
goes_on_third() {
    quorate call queue.take queue=urgent | grep high && quorate call queue.result "id:=$(<asked)" | grep 'the result' &&
        quorate follow settings --keys --no-wait | grep mode && quorate procedure list | grep -F '0 3 29 2 *'
}

# list_tables: writes the names of the tables to ./tables. The pattern makes a node list its hidden tables, too. The times at which the leader last ran
# its jobs are left out.
list_tables() {
    old sql --list --no-header "SELECT name FROM sqlite_schema WHERE type = 'table' AND name NOT LIKE 'quorate\_%' ESCAPE '\'
        AND name NOT IN ('stored_jobs', 'stored_rule_status') ORDER BY 1" >tables
}

comparable() { python3 -B "$SOURCE/tests/upgrade/comparable"; }

# content: the keys, and the rows of these tables, as node 1 answers. An upgrade adds the row that names the key of the pseudonyms, which is left out.
content() {
    local table queries=('"SELECT ns, key, value, version FROM quorate_kv"')
    for table in $(<tables); do
        [ "$table" != stored_rule_subjects ] || table+=" WHERE store <> 'secret'"
        queries+=("\"SELECT * FROM $table\"")
    done
    post '/db/query?level=linearizable' "[$(IFS=, && echo "${queries[*]}")]" | comparable | sed 's/{"columns"/\n&/g'
}

# without_feeds [FILE]: such content without the recorded changes. They begin anew with a load, and with the first write after a restore.
without_feeds() { sed -E 's/\["changes\.[^"]*"(,("([^"\\]|\\.)*"|[^]",]*))*\],?//g; s/,]/]/g' "$@"; }
same_after_restore() { diff <(without_feeds before) <(content | without_feeds); }

# goes_on: each store continues where fill has left it. Prints what does not hold.
goes_on() (
    says() { if ! "${@:2}" >said 2>&1 || ! grep -qF -- "$1" said; then echo "${*:2}: no $1 in $(<said)" && exit 1; fi; }
    eventually "quorate call queue.stats queue=mail" >/dev/null
    says second quorate call queue.take queue=mail
    says 3 quorate call log.append log=steps body=three expected:=2
    says saved quorate call task.load task=t
    says 2 quorate call task.save task=t "token:=$(<token)" data=again
    says 0.3 quorate call usage.total agent_id=a
    says 0.2 quorate call usage.total consumer_id=c
    says '{"a":1,"b":2}' quorate kv get app doc
    says 998 quorate call pay payer=ada
    says 998 quorate follow accounts --no-wait --group g
    says visits quorate rule list
    quorate blob get files/numbers | cmp - numbers
    quorate import prices.csv --table prices >said 2>&1 || { cat said; exit 1; }
    says 2 value "SELECT count(*) FROM prices"
    quorate forget bob >said 2>&1 || { cat said; exit 1; }
    says 2 value "SELECT count(*) FROM visits WHERE note = 'removed'"
    quorate verify >said 2>&1 || { cat said; exit 1; }
)

# write_rounds: uses all stores through the nodes in turn, until there is a file ./stop. ./acknowledged gets the number of each round whose
# transaction was acknowledged. The other calls may fail: all nodes must only do the same with them.
write_rounds() {
    local i=0 node
    ask() { curl -s -m 20 "$node$1" -H 'Content-Type: application/json' -d "$2" "${@:3}"; }
    while [ ! -e stop ]; do
        i=$((i + 1))
        node=$(url $((i % 3 + 1)))
        if ask '/db/request?transaction' "[[\"CALL log.append('rounds', ?)\", \"$i\"], [\"CALL queue.put('jobs', ?)\", \"$i\"],
            [\"CALL usage.record(?, 'b', '{\\\"n\\\":0.1}')\", \"r$i\"], \"CALL pay('ada', 0)\",
            \"INSERT INTO loose (a, b) VALUES (last_insert_rowid(), changes())\"]" -f -H "Idempotency-Key: $i" >round && ! grep -q '"error"' round; then
            echo $i >>acknowledged
        fi
        ask /v1/call/queue.take '{"queue":"jobs","visible":"50ms"}' || true
        ask /v1/call/kv.patch "{\"ns\":\"app\",\"key\":\"doc\",\"patch\":{\"\\u0061\":$i}}" || true
        ask /v1/call/task.claim "{\"task\":\"t$((i % 5))\",\"agent\":\"a$((i % 2))\",\"lease\":\"100ms\"}" || true
        ask '/db/request' '["CALL log.read(\"rounds\", 1000000)", "CALL usage.total(\"b\")", "CALL log.trim(\"steps\", NULL, 1)"]' || true
        ask "/v1/blobs/round$((i % 4))" "$i" -X PUT || true
        sleep 0.02
    done >rounds.log
}

# more_rounds: waits until write_rounds has five more.
more_rounds() { touch acknowledged && eventually "[ \$(wc -l <acknowledged) -ge $(($(wc -l <acknowledged) + 5)) ]"; }

# shellcheck shell=bash
# Functions for sessions that run the pages of docs/run on a cluster of `quorate setup`. Machine dbN is 127.0.0.N, and its /etc/quorate and
# /var/lib/quorate are ./dbN/etc and ./dbN/data. ssh, scp and systemctl act on these, so a file that a page does not copy is missing.
export QUORATE_BALLAST_BYTES=0
machines='db1 db2 db3'

# block PAGE TEXT: the first code block of this page of docs/run that has TEXT, with the addresses and ports of this session.
block() {
    printed_block "$@" |
        sed -E "s/\b(db|10\.0\.0\.)([0-9])([: ][47]001)/127.0.0.\2\3/g; s/10\.0\.0\./127.0.0./g; s|https://[$]m|https://127.0.0.\${m#db}|
            s/\b4001\b/$PORT/g; s/\b7001\b/$((PORT + 1))/g; s|/backups/|$HOME/backups/|g; s/ -o quorate//
            s/in db1 db2 db3/in $machines/; s|/usr/share/doc/quorate-client|$SOURCE|; s|root@mon:/etc/||; s|ssh root@mon (.*) /etc/|\1 |"
}

# page PAGE TEXT: runs that block. printed: runs the commands for the machines that quorate setup has printed in the last block.
page() { local text && text=$(block "$@") && bash -e -o pipefail -c "$text" | tee "$HOME/.printed"; }
printed() { bash -e -c "$(grep -E '^  (scp|ssh) ' "$HOME/.printed")"; }
# restored: runs the script that quorate setup --restore has printed, with the shell that the page names.
restored() { (programs_on_path && sh "$HOME/.printed"); }

# install_cluster N...: step 2 of install.md for these machines, which the loops of later blocks then visit.
install_cluster() {
    local addresses=()
    machines=${*/#/db}
    for n; do addresses+=("db$n=127.0.0.$n"); done
    block install 'quorate setup cluster db1' |
        sed "s/cluster db1=[^#]*/cluster ${addresses[*]} --http-port $PORT --peer-port $((PORT + 1)) /" | bash -e >/dev/null || return
    # shellcheck source=/dev/null
    . cluster/admin/env
    eventually 'quorate sql "CREATE TABLE IF NOT EXISTS t(x)"'
}

# machine HOST: the directory of a machine. on_machine HOST: a filter that gives a text the paths of that machine.
machine() { mkdir -p "$HOME/db${1##*[!0-9]}/etc" && echo "$HOME/db${1##*[!0-9]}"; }
on_machine() { sed "s|/etc/quorate|$(machine "$1")/etc|g; s|/var/lib/quorate|$(machine "$1")/data|g; s|/etc/systemd|$(machine "$1")/systemd|g"; }

# A machine with the file "away" does not answer.
ssh() { [ ! -e "$(machine "$1")/away" ] && MACHINE=$(machine "$1") env -u QUORATE_BACKUP_KEY_FILE bash -e -c "$(on_machine "$1" <<<"${*:2}")" && show_join "$1"; }

# show_join HOST: a running node has a copy of its configuration, and must see a new option join.
show_join() {
    local copy name
    for copy in "$(machine "$1")"/node*.ini; do
        name=${copy##*/node}
        name=${name%.ini}
        [ ! -e "$copy" ] || grep -q '^join' "$copy" || grep -s '^join' "${copy%/*}/etc/${name#-}/quorated.ini" >>"$copy" || true
    done
}

scp() {
    local word words=()
    for word; do
        case $word in
        root@*:/etc/quorate*) word=$(on_machine "${word%%:*}" <<<"${word#*:}") ;;
        root@*) word=$(machine "${word%%:*}")/${word#*:} ;;
        esac
        words+=("$word")
    done
    cp "${words[@]}"
}

# A node holds the lock on the file "running" until it ends. The files of the unit quorated@NAME have -NAME in their names.
systemctl() {
    local unit=${*: -1} name
    name=${unit#quorated} && name=${name#@}
    local at=$MACHINE/node${name:+-$name} running=$MACHINE/running${name:+-$name} pid=$MACHINE/pid${name:+-$name}
    case ${*/--no-block/} in
    start\ *quorated* | enable\ --now\ *quorated*)
        on_machine "$MACHINE" <"$MACHINE/etc/$name/quorated.ini" | sed "s/0\.0\.0\.0/127.0.0.${MACHINE##*db}/" >"$at.ini"
        { flock -n 9 && { quorated --config "$at.ini" >>"$at.log" 2>&1 & echo $! >"$pid"; }; } 9>"$running"
        ;;
    stop\ quorated* | disable\ --now\ quorated*) flock -n "$running" true || { kill "$(cat "$pid")" && flock "$running" true; } ;;
    restart\ quorated*) systemctl stop "$unit" && systemctl start "$unit" ;;
    enable\ quorated* | daemon-reload) ;;
    *) return 1 ;;
    esac
}

# There is no user quorate: the files must only exist.
chgrp() { ls "${@:2}" >/dev/null; }
chown() { ls "${@: -1}" >/dev/null; }
install() { if [ "$*" = "-d -o quorate ${*: -1}" ]; then mkdir -p "${@: -1}"; else command install "$@"; fi; }
runuser() { "${@:4}"; }
export -f machine on_machine ssh show_join scp systemctl chgrp chown install runuser

# programs_on_path: makes programs of these functions, for the sh of quorate setup --run.
programs_on_path() {
    mkdir -p "$HOME/bin" && PATH=$HOME/bin:$PATH || return
    for name in ssh scp; do
        printf '#!/bin/bash\n. %q\n%s "$@"\n' "$SOURCE/tests/sessions/machines.sh" $name >"$HOME/bin/$name" && chmod +x "$HOME/bin/$name" || return
    done
}

# reread N...: saves the 10 seconds after which the nodes read their files again. lose N...: the machines die with their disks.
reread() { for n; do kill -HUP "$(cat "db$n/pid")" || return; done; }
lose() { for n; do kill -KILL "$(cat "db$n/pid")" && flock "db$n/running" true && rm -r "db$n/data" || return; done; }

# members_are TEXT: waits until the ids and roles are these, such as "1 voter 2 standby".
members_are() { eventually "quorate member list --timeout 2s | awk '\$1 + 0 { print \$1, \$2 }' | xargs | tee /dev/stderr | grep -qx '$1'" >&2; }

# shellcheck shell=bash
# Functions for the session of docs/use/three-machines.md. Sourced after pages.sh.

# shellcheck disable=SC2034 # for the session
MIGRATION='class AddSize < ActiveRecord::Migration[6.1]; def change = add_column(:issues, :size, :integer, default: 7); end'

# guide TEXT: the operator runs the code block of the guide that has TEXT.
guide() { page ../use/three-machines "$1" >guide.log 2>&1 || { tail -n 30 guide.log && return 1; }; }

# old_redmine: where the guide begins. Redmine on db1 has a project, and an issue with an upload.
old_redmine() {
    on db1 'DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends redmine redmine-sqlite' >>apt.log 2>&1 || { cat apt.log && return 1; }
    {
        PYTHONPATH=$SOURCE/tests/hosts python3 -Bc 'import redmine_browser; print(redmine_browser.PREPARE)' &&
            echo 'issue = Issue.create!(project: Project.first, tracker: Tracker.first, author: User.first, subject: "old")
                Attachment.create!(container: issue, author: User.first, file: "an old upload", filename: "old.txt")'
    } | on db1 'cd /usr/share/redmine && runuser -u www-data -- bin/rails runner -'
}

# mount_shared: the storage that the guide asks for.
mount_shared() {
    on store 'install -d -o www-data /srv/shared' || return
    for name in db1 db2 db3; do
        on $name "echo 'mfsmount /shared fuse mfsmaster=store,mfssubfolder=shared,_netdev 0 0' >>/etc/fstab; mkdir /shared; systemctl daemon-reload; mount /shared" || return
    done
}

# await_redmine HOST...: waits until Redmine responds there, also through that host's load balancer.
await_redmine() { for name; do eventually "admin 'curl -fsSm 20 $name:3000/login $name/login'" >/dev/null || return; done; }

# run_reminders: starts the scheduled job on each host, as its timer does. Prints the hosts where it has run to its end.
run_reminders() {
    for name in db1 db2 db3; do
        on $name 'since=$(date +@%s.%6N); systemctl start redmine-reminders; journalctl --sync
            journalctl --unit redmine-reminders --since $since --output cat | sed -n "s/^Finished .*/$HOSTNAME/p"' || return
    done
}

start_users() {
    touch sent acknowledged failures served wrong
    host network admin "$SOURCE/tests/hosts/redmine_users" 10.0.0.{1,2,3} &
    # shellcheck disable=SC2034 # for stop_client
    client=$!
    more_writes
}

# longest_gap read|write SINCE: the longest time in which the site served no such request.
longest_gap() { awk -v kind="$1" -v last="$2" '$1 == kind && $2 > last { if ($2 - last > gap) gap = $2 - last; last = $2 } END { printf "%.1f s", gap }' served; }

# cut_power HOST [NOTE]: until 40 more issues are acknowledged. Reports how long the site paused, and starts the host again.
cut_power() {
    local since failed role=follower gaps
    [ "$(leader)" != "$1" ] || role=leader
    failed=$(wc -l <failures) since=$EPOCHREALTIME
    host power-off "$1" && more_writes && more_writes || return
    gaps="reads paused for $(longest_gap read "$since"), writes for $(longest_gap write "$since")"
    host power-on "$1" && await_redmine "$1" && healthy backup && more_writes || return
    report "$1 ($role${2:+, $2}) lost power: $gaps; $(($(wc -l <failures) - failed)) requests failed"
}

# hold_write_lock HOST: a program there begins a transaction, and never ends it.
hold_write_lock() {
    on "$1" "systemd-run --quiet redmine-run sqlite3 /var/lib/dbconfig-common/sqlite3/redmine/instances/default/redmine_default \
        '.timeout 60000' 'BEGIN IMMEDIATE' '.shell touch /tmp/locked; sleep infinity'" && eventually "on $1 'test -e /tmp/locked'"
}

# report TEXT: a figure that tests/hosts/run prints, and that no test asserts.
report() { echo "$*" >>"$BED/report"; }

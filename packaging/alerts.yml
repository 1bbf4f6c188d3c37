# Alerts for Prometheus: name this file under rule_files. /usr/share/doc/quorate-client/docs/run/monitoring.md says what to do about each.
# Each cluster is a job whose name begins with "quorate":
#
#     scrape_configs:
#       - job_name: quorate-orders
#         static_configs: [{targets: ["db1:4001", "db2:4001", "db3:4001"]}]
groups:
  - name: quorate
    rules:
      - alert: QuorateNodeNotReady
        expr: up{job=~"quorate.*"} == 0 or quorate_ready == 0
        for: 1m
      - alert: QuorateNoLeader
        expr: max by (job) (quorate_has_leader) == 0
        for: 10s
      - alert: QuorateDiskNearlyFull
        expr: quorate_disk_free_bytes < 2e9
        for: 5m
      - alert: QuorateDiskFull
        expr: quorate_disk_full == 1
      - alert: QuorateWrongData
        expr: quorate_fenced == 1
      - alert: QuorateContentDisputed
        expr: quorate_content_disputed == 1
        for: 5m
      - alert: QuorateSqliteDiffers
        expr: quorate_sqlite_differs == 1
        for: 1d
      - alert: QuorateClockWrong
        expr: quorate_clock_behind_seconds > 5
        for: 1m
      - alert: QuorateFewFileDescriptors
        expr: process_open_fds{job=~"quorate.*"} / process_max_fds > 0.8
        for: 1m
      - alert: QuorateNoBackupForADay
        expr: time() - max by (job) (quorate_backup_last_success_timestamp_seconds) > 86400
        for: 1h
      - alert: QuorateArchiveBehind
        expr: time() - max by (job) (quorate_archive_complete_timestamp_seconds) > 300
        for: 5m
      - alert: QuorateArchiveHasHole
        expr: increase(quorate_archive_holes_total[1h]) > 0
      - alert: QuorateRuleNotApplied
        expr: max by (job, rule, state) (quorate_rule_state{state!="ok"}) == 1
        for: 15m
      - alert: QuorateCertificateExpires
        expr: quorate_certificate_expires_timestamp_seconds - time() < 14 * 86400
      - alert: QuorateAccountsDiffer
        expr: max by (job) (quorate_accounts_digest) != min by (job) (quorate_accounts_digest)
        for: 5m
      - alert: QuorateUpgradeUnfinished
        expr: count by (job) (count by (job, version, sqlite) (quorate_build_info)) > 1
        for: 1d

# Scrape each cluster as one job whose name begins with "hutong". See docs/reference/metrics.md.
groups:
  - name: hutong
    rules:
      - record: hutong:due:days
        expr: (min by (job, what, province) (hutong_runs_out_timestamp_seconds) - time()) / 86400
      - record: hutong:due:days
        expr: (max by (job) (hutong_backup_due_timestamp_seconds) - time()) / 86400
        labels: {what: backup}

      - alert: HutongNodeDown
        expr: up{job=~"hutong.*"} == 0
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "A node is not responding.", summary_zh: "节点没有响应。"}

      # With a forwarding agent on each node, "up" disappears instead of becoming 0. A job that was removed therefore alerts for a day.
      - alert: HutongClusterDown
        expr: group by (job) (max_over_time(up{job=~"hutong.*"}[1d])) unless on (job) up == 1
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "All nodes are down or unreachable.", summary_zh: "所有节点均已停机或无法连接。"}

      - alert: HutongNoLeader
        expr: max by (job) (hutong_raft_leader) == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "The cluster has no leader, so no status can change.", summary_zh: "集群没有主节点，无法更新证照状态。"}

      - alert: HutongNoSpareVoter
        expr: hutong_cluster_failure_tolerance == 0 and hutong_cluster_healthy == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "The cluster cannot tolerate another node failure.", summary_zh: "集群已无法容忍更多节点故障。"}

      - alert: HutongNodesDisagree
        expr: hutong_cluster_split == 1
        labels: {severity: critical}
        annotations: {summary: "The nodes have inconsistent data.", summary_zh: "各节点的数据不一致。"}

      - alert: HutongBacklog
        expr: max by (job) (max_over_time(hutong_backlog_age_seconds[2m])) > 10
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Status changes are taking more than 10 s to reach other provinces.", summary_zh: "状态变更超过 10 秒仍未送达外省。"}

      - alert: HutongWritersRefused
        expr: sum by (job) (rate(hutong_backlog_refused_total[5m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "Submissions from authorities are repeatedly refused because the cluster is busy.", summary_zh: "集群繁忙，签发机关的提交持续被拒绝。"}

      - alert: HutongSuspended
        expr: max by (job, status, reason) (hutong_suspended_timestamp_seconds)
        labels: {severity: critical}
        annotations:
          summary: "The coordinator has suspended or withdrawn this province."
          summary_zh: "国家协调方已暂停本省或撤销本省的登记。"
          since: "{{ $value | humanizeTimestamp }}"

      # Local operators cannot fix a suspended or withdrawn province, so the alerts exclude such
      # provinces. A cluster that is itself suspended receives no data.
      # 300 seconds is the default of maxHeadAge. Change the threshold if the national list sets a different value.
      - alert: HutongProvinceStale
        expr: >
          min by (job, province) (hutong_head_age_seconds) > 300
          unless on (job, province) hutong_province_admitted == 0
          unless on (job) hutong_suspended_timestamp_seconds
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "A province's data is over 5 minutes old. Its credentials are indeterminate.", summary_zh: "某省数据已超过 5 分钟未更新，其证照无法判定。"}

      - alert: HutongIssuerHeartbeatOverdue
        expr: min by (job, authority) (hutong_authority_heartbeat_overdue) == 1
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "An authority has stopped reporting. Its credentials are indeterminate.", summary_zh: "某签发机关心跳超时，其证照无法判定。"}

      - alert: HutongHeartbeatsOmitted
        expr: min by (job, province) (hutong_heartbeats_omitted) > 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "Heads have no room for all heartbeats. Other provinces treat some punctual authorities as overdue.", summary_zh: "状态公告容纳不下全部心跳，部分按时报送的机关在外省被视为心跳超时。"}

      - alert: HutongAnchorsRefused
        expr: min by (job, province) (hutong_anchors_refused) > 0 unless on (job, province) hutong_province_admitted == 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "An anchor is rejected, or its CA is revoked. Its credentials fail verification.", summary_zh: "某信任锚被拒绝或其 CA 已被吊销，其证照无法通过核验。"}

      - alert: HutongAnchorsDiffer
        expr: max by (job, province) (hutong_anchors_differing) > 0 unless on (job, province) hutong_province_admitted == 0
        labels: {severity: warning}
        annotations: {summary: "This release evaluates some anchors differently from the stored results. Run hutong doctor.", summary_zh: "当前版本对部分信任锚的校验结果与已存结果不同，请运行 hutong doctor。"}

      - alert: HutongForeignAnchor
        expr: max by (job, province) (hutong_change_warnings{kind="foreign-name"}) unless on (job, province) hutong_province_admitted == 0
        labels: {severity: critical}
        annotations: {summary: "An anchor has the name or code of a ministry or another province.", summary_zh: "某信任锚使用了部委或外省的名称或代码。"}

      - alert: HutongSuspiciousChange
        expr: max by (job, province, kind) (hutong_change_warnings{kind!="foreign-name"}) unless on (job, province) hutong_province_admitted == 0
        labels: {severity: warning}
        annotations: {summary: "A province's trust list or revocations look suspicious.", summary_zh: "某省的信任清单或吊销情况可疑。"}

      - alert: HutongProvinceDisputed
        expr: >
          (hutong_equivocation == 1 or hutong_log_diverged == 1 or hutong_list_shrunk == 1)
          unless on (job, province) hutong_province_admitted == 0
        labels: {severity: critical}
        annotations: {summary: "A province's data is contradictory or has shrunk. Call the coordinator.", summary_zh: "某省数据矛盾或缩减，请联系国家协调方。"}

      - alert: HutongNotAccepted
        expr: max by (job) (hutong_standing_problems) > 0
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "Other provinces may not accept this province's data. Run hutong doctor.", summary_zh: "外省可能不接受本省的数据，请运行 hutong doctor。"}

      # A fork signed with replaced keys does not contest the list. It still raises an alert,
      # because that is also what a node sees if it is following an attacker's branch.
      - alert: HutongNationalListForked
        expr: hutong_national_contested == 1 or delta(hutong_national_forks[1d]) > 0
        labels: {severity: critical}
        annotations: {summary: "The national list has forked. Call the coordinator.", summary_zh: "国家清单出现分叉，请联系国家协调方。"}

      # A new epoch leaves statuses in doubt until the province has published its leaves again.
      - alert: HutongStatusInDoubt
        expr: hutong_statuses_in_doubt > 0 unless on (job, province) hutong_province_admitted == 0
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "A province's revocations are no longer trusted. Call that province.", summary_zh: "某省的吊销记录不再被采信，请联系该省。"}

      # 60 days is the last third of a list's default lifetime of 180 days.
      - alert: HutongListRenewal
        expr: hutong:due:days{what=~"national-list|trust-list"} < 60
        labels: {severity: warning}
        annotations: {summary: "A list expires within 60 days. Sign the next one.", summary_zh: "清单将在 60 天内到期，请签署下一份。"}

      - alert: HutongListDue
        expr: hutong:due:days{what=~"national-list|trust-list"} < 3
        labels: {severity: critical}
        annotations: {summary: "A list expires within three days.", summary_zh: "清单将在三天内到期。"}

      # Expiring seals are routine work on the task list: in a large province, there are always some.
      - alert: HutongCertificateDue
        expr: hutong:due:days{what=~"cluster-ca|.*-certificate"} < 60
        labels: {severity: warning}
        annotations: {summary: "A certificate expires within 60 days.", summary_zh: "证书将在 60 天内到期。"}

      - alert: HutongHolidaysEnd
        expr: hutong:due:days{what="holidays"} < 17
        labels: {severity: warning}
        annotations: {summary: "The holiday calendar is about to run out. Add next year's holidays.", summary_zh: "节假日表即将到期，请补充下一年的节假日。"}

      - alert: HutongOverdue
        expr: hutong:due:days{what=~"backup|head"} < 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "A backup or a head is overdue.", summary_zh: "备份或状态公告未按时生成。"}

      # The value is the time of the last successful fetch. hutong_crl_next_update_timestamp_seconds
      # holds the next update time for the same address.
      - alert: HutongCRLFailing
        expr: max without (instance) (hutong_crl_last_success_timestamp_seconds)
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "A CRL or its delta CRL cannot be fetched."
          summary_zh: "无法获取某份证书吊销列表或其增量列表。"
          last_success: "{{ if $value }}{{ $value | humanizeTimestamp }}{{ else }}-{{ end }}"
          next_update: '{{ with printf "hutong_crl_next_update_timestamp_seconds{job=%q,address=%q}" $labels.job $labels.address | query }}{{ . | first | value | humanizeTimestamp }}{{ end }}'

      - alert: HutongCRLOverdue
        expr: sum without (instance, health) (hutong_crl_partitions{health=~"stale|past-grace|not-loaded"}) > 0
        for: 30m
        labels: {severity: critical}
        annotations: {summary: "A CRL has never been fetched or is overdue. Credentials are indeterminate, or soon will be.", summary_zh: "证书吊销列表从未取得或已逾期，证照已经或即将无法判定。"}

      - alert: HutongDiskFilling
        expr: hutong_disk_free_bytes / hutong_disk_size_bytes < 0.2
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Less than 20% of the disk is free.", summary_zh: "磁盘剩余空间不足 20%。"}

      - alert: HutongAuditLog
        expr: hutong_auditlog_problem == 1
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "The audit log is failing or was tampered with.", summary_zh: "审计日志出现故障或遭到篡改。"}

      - alert: HutongAuditOmits
        expr: increase(hutong_auditlog_omitted_total[15m]) > 0
        labels: {severity: warning}
        annotations: {summary: "The audit log is counting some requests instead of recording them.", summary_zh: "审计日志对部分请求仅计数，未逐条记录。"}

      - alert: HutongDiskFailing
        expr: increase(hutong_state_background_errors_total[15m]) > 0 or increase(hutong_state_slow_disk_total[15m]) > 0
        labels: {severity: critical}
        annotations: {summary: "The disk is failing or stalling.", summary_zh: "磁盘出现故障或响应缓慢。"}

      - alert: HutongServerErrors
        expr: sum by (job) (rate(hutong_http_errors_total{status=~"5.."}[5m])) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Requests keep failing.", summary_zh: "请求持续出错。"}

      # Anybody can present files without a proven issuer, so they do not count.
      - alert: HutongManyIndeterminate
        expr: sum by (job) (rate(hutong_verdicts_total{result="indeterminate",province!=""}[5m])) / sum by (job) (rate(hutong_verdicts_total[5m])) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "More than 10% of all checks are indeterminate.", summary_zh: "超过 10% 的核验无法判定。"}

      - alert: HutongObjectionsOverdue
        expr: max by (job, side) (hutong_objections{condition="overdue"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "An objection has missed its deadline.", summary_zh: "有异议逾期未办结。"}

      - alert: HutongObjectionsStuck
        expr: max by (job, condition) (hutong_objections{condition=~"flag-pending|unreadable"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "An objection cannot be flagged or decrypted.", summary_zh: "有异议无法标注或解密。"}

      # A series starts with its first refusal, so increase() alone would miss a burst between two scrapes.
      - alert: HutongGuessing
        expr: >
          sum by (job, province) (
            increase(hutong_services_answers_total{outcome="limited"}[15m]) > 0
            or (hutong_services_answers_total{outcome="limited"} unless hutong_services_answers_total offset 15m)
          ) > 0
        labels: {severity: warning}
        annotations: {summary: "A requester has reached a limit on guessing.", summary_zh: "有查询方触发了试探次数限制。"}

      - alert: HutongStoreFailing
        expr: max by (job, store, cause) (hutong_store_failing{cause!="busy"}) > 0
        labels: {severity: critical}
        annotations: {summary: "A licence store keeps failing; the labels name the store and the cause.", summary_zh: "证照库持续故障，名称和原因见标签。"}

      - alert: HutongStoreBusy
        expr: max by (job, store) (hutong_store_failing{cause="busy"}) > 0
        labels: {severity: warning}
        annotations: {summary: "A licence store gets more queries than maxCalls allows.", summary_zh: "证照库的查询量超过了 maxCalls 的限制。"}

      - alert: HutongKeyServerFailing
        expr: hutong_key_server_failing > 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "A node's key server is failing.", summary_zh: "节点的密钥服务器不可用。"}

      # A mirror behind a one-way gate cannot report, so mirrors that never reported are excluded.
      - alert: HutongMirrorSilent
        expr: time() - max by (job, mirror) (hutong_mirrors_last_contact_timestamp_seconds > 0) > 300
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "A mirror has stopped reporting.", summary_zh: "有镜像节点停止上报。"}

      - alert: HutongMirrorBehind
        expr: min by (job, mirror) (hutong_mirrors_lag_seconds) > 60 or min by (job, mirror) (hutong_mirrors_lacking_provinces) > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "A mirror lags behind the province's nodes.", summary_zh: "有镜像节点落后于本省节点。"}

      - alert: HutongMirrorRecords
        expr: >
          max by (job, mirror) (hutong_mirrors_records_waiting_seconds) > 3600
          or max by (job, mirror) (increase(hutong_mirrors_records_lost_total[1h])) > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "A mirror cannot deliver its usage records.", summary_zh: "有镜像节点的用证记录无法送达。"}

      # Other provinces relay signed data, so verdicts can be right while the direct connection is blocked.
      - alert: HutongRecordsUndelivered
        expr: >
          max by (job, province) (hutong_use_records_waiting_seconds) > 3600
          unless on (job, province) hutong_province_admitted == 0
          unless on (job) hutong_suspended_timestamp_seconds
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Usage records have not reached a province for an hour. Check the firewalls.", summary_zh: "用证记录已有一小时未能送达某省，请检查防火墙。"}

      - alert: HutongRecordsLost
        expr: >
          sum without (reason) (increase(hutong_use_records_lost_total[1h])) > 0
          or (hutong_use_records_capacity_days > 0) < hutong_use_records_keep_days
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Usage records have been lost, or are running out of space.", summary_zh: "用证记录已有丢失，或空间将不足。"}

      - alert: HutongRecordsDatabase
        expr: hutong_use_records_database_failing_seconds > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Usage records cannot be written to PostgreSQL.", summary_zh: "用证记录无法写入 PostgreSQL。"}

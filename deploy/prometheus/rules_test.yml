# Each alert must be silent in the first hour and fire in the second.
rule_files: [rules.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="hutong"}', values: 1x59 0x60}
    alert_rule_test:
      - {alertname: HutongNodeDown, eval_time: 59m}
      - alertname: HutongNodeDown
        eval_time: 90m
        exp_alerts:
          - exp_labels: {job: hutong, severity: warning}
            exp_annotations: {summary: "A node is not responding.", summary_zh: "节点没有响应。"}
  - interval: 1m
    input_series:
      - {series: 'hutong_raft_leader{job="hutong"}', values: 1x59 0x60}
    alert_rule_test:
      - {alertname: HutongNoLeader, eval_time: 59m}
      - alertname: HutongNoLeader
        eval_time: 90m
        exp_alerts:
          - exp_labels: {job: hutong, severity: critical}
            exp_annotations: {summary: "The cluster has no leader, so no status can change.", summary_zh: "集群没有主节点，无法更新证照状态。"}
  - interval: 1m
    input_series:
      - {series: 'hutong_cluster_failure_tolerance{job="hutong"}', values: 0x59 0x60}
      - {series: 'hutong_cluster_healthy{job="hutong"}', values: 1x59 0x60}
    alert_rule_test:
      - {alertname: HutongNoSpareVoter, eval_time: 59m}
      - alertname: HutongNoSpareVoter
        eval_time: 90m
        exp_alerts:
          - exp_labels: {job: hutong, severity: critical}
            exp_annotations: {summary: "The cluster cannot tolerate another node failure.", summary_zh: "集群已无法容忍更多节点故障。"}
  - interval: 1m
    input_series:
      - {series: 'hutong_cluster_split{job="hutong"}', values: 0x59 1x60}
    alert_rule_test:
      - {alertname: HutongNodesDisagree, eval_time: 59m}
      - alertname: HutongNodesDisagree
        eval_time: 90m
        exp_alerts:
          - exp_labels: {job: hutong, severity: critical}
            exp_annotations: {summary: "The nodes have inconsistent data.", summary_zh: "各节点的数据不一致。"}
  - interval: 1m
    input_series:
      - {series: 'hutong_suspended_timestamp_seconds{job="hutong", status="suspended", reason="audit"}', values: _x60 3600x60}
      - {series: 'hutong_head_age_seconds{job="hutong", province="330000"}', values: 0x70 901x50}
    alert_rule_test:
      - {alertname: HutongSuspended, eval_time: 59m}
      - {alertname: HutongProvinceStale, eval_time: 90m}
      - alertname: HutongSuspended
        eval_time: 90m
        exp_alerts:
          - exp_labels: {job: hutong, status: suspended, reason: audit, severity: critical}
            exp_annotations:
              summary: "The coordinator has suspended or withdrawn this province."
              summary_zh: "国家协调方已暂停本省或撤销本省的登记。"
              since: "1970-01-01 01:00:00 +0000 UTC"
  - interval: 1m
    input_series:
      - {series: 'hutong_change_warnings{job="hutong", province="330000", kind="foreign-name"}', values: _x60 1x60}
      - {series: 'hutong_change_warnings{job="hutong", province="330000", kind="backdated"}', values: _x60 2x60}
      - {series: 'hutong_province_admitted{job="hutong", province="330000"}', values: 1x100 0x20}
    alert_rule_test:
      - {alertname: HutongForeignAnchor, eval_time: 59m}
      - {alertname: HutongForeignAnchor, eval_time: 110m}
      - alertname: HutongForeignAnchor
        eval_time: 90m
        exp_alerts:
          - exp_labels: {job: hutong, province: "330000", severity: critical}
            exp_annotations: {summary: "An anchor has the name or code of a ministry or another province.", summary_zh: "某信任锚使用了部委或外省的名称或代码。"}
      - {alertname: HutongSuspiciousChange, eval_time: 59m}
      - {alertname: HutongSuspiciousChange, eval_time: 110m}
      - alertname: HutongSuspiciousChange
        eval_time: 90m
        exp_alerts:
          - exp_labels: {job: hutong, province: "330000", kind: backdated, severity: warning}
            exp_annotations: {summary: "A province's trust list or revocations look suspicious.", summary_zh: "某省的信任清单或吊销情况可疑。"}
  # A withdrawn province does not trigger any alert.
  - interval: 1m
    input_series:
      - {series: 'hutong_province_admitted{job="hutong", province="330000"}', values: 0x120}
      - {series: 'hutong_head_age_seconds{job="hutong", province="330000"}', values: 901x120}
      - {series: 'hutong_equivocation{job="hutong", province="330000"}', values: 1x120}
      - {series: 'hutong_statuses_in_doubt{job="hutong", province="330000"}', values: 1x120}
      - {series: 'hutong_anchors_refused{job="hutong", province="330000"}', values: 1x120}
    alert_rule_test:
      - {alertname: HutongProvinceStale, eval_time: 90m}
      - {alertname: HutongProvinceDisputed, eval_time: 90m}
      - {alertname: HutongStatusInDoubt, eval_time: 90m}
      - {alertname: HutongAnchorsRefused, eval_time: 90m}
  - interval: 1m
    input_series:
      - {series: 'hutong_head_age_seconds{job="hutong"}', values: 300x59 301x60}
    alert_rule_test:
      - {alertname: HutongProvinceStale, eval_time: 59m}
      - alertname: HutongProvinceStale
        eval_time: 90m
        exp_alerts:
          - exp_labels: {job: hutong, severity: critical}
            exp_annotations: {summary: "A province's data is over 5 minutes old. Its credentials are indeterminate.", summary_zh: "某省数据已超过 5 分钟未更新，其证照无法判定。"}
  - interval: 1m
    input_series:
      - {series: 'hutong_authority_heartbeat_overdue{job="hutong", instance="a", authority="11310000MB0000000A"}', values: 0x59 1x60}
      - {series: 'hutong_authority_heartbeat_overdue{job="hutong", instance="cut-off", authority="11310000MB0000000A"}', values: 1x120}
    alert_rule_test:
      - {alertname: HutongIssuerHeartbeatOverdue, eval_time: 59m}
      - alertname: HutongIssuerHeartbeatOverdue
        eval_time: 90m
        exp_alerts:
          - exp_labels: {job: hutong, authority: 11310000MB0000000A, severity: critical}
            exp_annotations: {summary: "An authority has stopped reporting. Its credentials are indeterminate.", summary_zh: "某签发机关心跳超时，其证照无法判定。"}
  - interval: 1m
    input_series:
      - {series: 'hutong_heartbeats_omitted{job="hutong", instance="a", province="310000"}', values: 0x59 900x60}
    alert_rule_test:
      - {alertname: HutongHeartbeatsOmitted, eval_time: 59m}
      - alertname: HutongHeartbeatsOmitted
        eval_time: 90m
        exp_alerts:
          - exp_labels: {job: hutong, province: "310000", severity: critical}
            exp_annotations: {summary: "Heads have no room for all heartbeats. Other provinces treat some punctual authorities as overdue.", summary_zh: "状态公告容纳不下全部心跳，部分按时报送的机关在外省被视为心跳超时。"}
  - interval: 1m
    input_series:
      - {series: 'hutong_anchors_differing{job="hutong", instance="a", province="330000"}', values: 0x59 2x60}
      - {series: 'hutong_anchors_differing{job="hutong", instance="b", province="330000"}', values: 0x120}
    alert_rule_test:
      - {alertname: HutongAnchorsDiffer, eval_time: 59m}
      - alertname: HutongAnchorsDiffer
        eval_time: 90m
        exp_alerts:
          - exp_labels: {job: hutong, province: "330000", severity: warning}
            exp_annotations: {summary: "This release evaluates some anchors differently from the stored results. Run hutong doctor.", summary_zh: "当前版本对部分信任锚的校验结果与已存结果不同，请运行 hutong doctor。"}
  - interval: 1m
    input_series:
      - {series: 'hutong_anchors_refused{job="hutong", instance="a", province="310000"}', values: 0x59 2x60}
    alert_rule_test:
      - {alertname: HutongAnchorsRefused, eval_time: 59m}
      - alertname: HutongAnchorsRefused
        eval_time: 90m
        exp_alerts:
          - exp_labels: {job: hutong, province: "310000", severity: critical}
            exp_annotations: {summary: "An anchor is rejected, or its CA is revoked. Its credentials fail verification.", summary_zh: "某信任锚被拒绝或其 CA 已被吊销，其证照无法通过核验。"}
  - interval: 1m
    input_series:
      - {series: 'hutong_national_contested{job="hutong"}', values: 0x59 1x60}
    alert_rule_test:
      - {alertname: HutongNationalListForked, eval_time: 59m}
      - alertname: HutongNationalListForked
        eval_time: 90m
        exp_alerts:
          - exp_labels: {job: hutong, severity: critical}
            exp_annotations: {summary: "The national list has forked. Call the coordinator.", summary_zh: "国家清单出现分叉，请联系国家协调方。"}
  - interval: 1m
    input_series:
      - {series: 'hutong_national_forks{job="hutong"}', values: 0x59 1x60}
    alert_rule_test:
      - {alertname: HutongNationalListForked, eval_time: 59m}
      - alertname: HutongNationalListForked
        eval_time: 90m
        exp_alerts:
          - exp_labels: {job: hutong, severity: critical}
            exp_annotations: {summary: "The national list has forked. Call the coordinator.", summary_zh: "国家清单出现分叉，请联系国家协调方。"}
  - interval: 1m
    input_series:
      - {series: 'hutong_crl_last_success_timestamp_seconds{job="hutong",instance="a",address="ldap://ca.example/cn=crl1"}', values: _x59 1800x60}
      - {series: 'hutong_crl_next_update_timestamp_seconds{job="hutong",instance="a",address="ldap://ca.example/cn=crl1"}', values: _x59 86400x60}
    alert_rule_test:
      - {alertname: HutongCRLFailing, eval_time: 80m}
      - alertname: HutongCRLFailing
        eval_time: 100m
        exp_alerts:
          - exp_labels: {job: hutong, severity: warning, address: "ldap://ca.example/cn=crl1"}
            exp_annotations:
              summary: "A CRL or its delta CRL cannot be fetched."
              summary_zh: "无法获取某份证书吊销列表或其增量列表。"
              last_success: "1970-01-01 00:30:00 +0000 UTC"
              next_update: "1970-01-02 00:00:00 +0000 UTC"
  - interval: 1m
    input_series:
      - {series: 'hutong_crl_partitions{job="hutong",instance="a",health="fresh"}', values: 3x59 2x60}
      - {series: 'hutong_crl_partitions{job="hutong",instance="a",health="not-loaded"}', values: 0x59 1x60}
    alert_rule_test:
      - {alertname: HutongCRLOverdue, eval_time: 59m}
      - alertname: HutongCRLOverdue
        eval_time: 100m
        exp_alerts:
          - exp_labels: {job: hutong, severity: critical}
            exp_annotations: {summary: "A CRL has never been fetched or is overdue. Credentials are indeterminate, or soon will be.", summary_zh: "证书吊销列表从未取得或已逾期，证照已经或即将无法判定。"}
  - interval: 1m
    input_series:
      - {series: 'hutong_statuses_in_doubt{job="hutong"}', values: 0x59 1x60}
    alert_rule_test:
      - {alertname: HutongStatusInDoubt, eval_time: 59m}
      - alertname: HutongStatusInDoubt
        eval_time: 90m
        exp_alerts:
          - exp_labels: {job: hutong, severity: critical}
            exp_annotations: {summary: "A province's revocations are no longer trusted. Call that province.", summary_zh: "某省的吊销记录不再被采信，请联系该省。"}
  - interval: 1m
    input_series:
      - {series: 'hutong_equivocation{job="hutong"}', values: 0x59 0x60}
      - {series: 'hutong_log_diverged{job="hutong"}', values: 0x59 1x60}
    alert_rule_test:
      - {alertname: HutongProvinceDisputed, eval_time: 59m}
      - alertname: HutongProvinceDisputed
        eval_time: 90m
        exp_alerts:
          - exp_labels: {job: hutong, severity: critical}
            exp_annotations: {summary: "A province's data is contradictory or has shrunk. Call the coordinator.", summary_zh: "某省数据矛盾或缩减，请联系国家协调方。"}
  - interval: 1m
    input_series:
      - {series: 'hutong_runs_out_timestamp_seconds{job="hutong",what="trust-list"}', values: 345600x59 259200x60}
    alert_rule_test:
      - {alertname: HutongListDue, eval_time: 59m}
      - alertname: HutongListDue
        eval_time: 90m
        exp_alerts:
          - exp_labels: {job: hutong, severity: critical, what: trust-list}
            exp_annotations: {summary: "A list expires within three days.", summary_zh: "清单将在三天内到期。"}
  - interval: 1m
    input_series:
      - {series: 'hutong_runs_out_timestamp_seconds{job="hutong",what="trust-list"}', values: 5270400x59 5184000x60}
    alert_rule_test:
      - {alertname: HutongListRenewal, eval_time: 59m}
      - alertname: HutongListRenewal
        eval_time: 90m
        exp_alerts:
          - exp_labels: {job: hutong, severity: warning, what: trust-list}
            exp_annotations: {summary: "A list expires within 60 days. Sign the next one.", summary_zh: "清单将在 60 天内到期，请签署下一份。"}
  - interval: 1m
    input_series:
      - {series: 'hutong_runs_out_timestamp_seconds{job="hutong",what="api-certificate"}', values: 5270400x59 5184000x60}
    alert_rule_test:
      - {alertname: HutongCertificateDue, eval_time: 59m}
      - alertname: HutongCertificateDue
        eval_time: 90m
        exp_alerts:
          - exp_labels: {job: hutong, severity: warning, what: api-certificate}
            exp_annotations: {summary: "A certificate expires within 60 days.", summary_zh: "证书将在 60 天内到期。"}
  - interval: 1m
    input_series:
      - {series: 'hutong_runs_out_timestamp_seconds{job="hutong",what="holidays"}', values: 1555200x59 1468800x60}
    alert_rule_test:
      - {alertname: HutongHolidaysEnd, eval_time: 59m}
      - alertname: HutongHolidaysEnd
        eval_time: 90m
        exp_alerts:
          - exp_labels: {job: hutong, severity: warning, what: holidays}
            exp_annotations: {summary: "The holiday calendar is about to run out. Add next year's holidays.", summary_zh: "节假日表即将到期，请补充下一年的节假日。"}
  - interval: 1m
    input_series:
      - {series: 'hutong_backup_due_timestamp_seconds{job="hutong",instance="a"}', values: 4000x59 4000x60}
      - {series: 'hutong_backup_due_timestamp_seconds{job="hutong",instance="b"}', values: 0x59 0x60}
    alert_rule_test:
      - {alertname: HutongOverdue, eval_time: 59m}
      - alertname: HutongOverdue
        eval_time: 90m
        exp_alerts:
          - exp_labels: {job: hutong, severity: warning, what: backup}
            exp_annotations: {summary: "A backup or a head is overdue.", summary_zh: "备份或状态公告未按时生成。"}
  - interval: 1m
    input_series:
      - {series: 'hutong_disk_free_bytes{job="hutong"}', values: 20x59 19x60}
      - {series: 'hutong_disk_size_bytes{job="hutong"}', values: 100x59 100x60}
    alert_rule_test:
      - {alertname: HutongDiskFilling, eval_time: 59m}
      - alertname: HutongDiskFilling
        eval_time: 90m
        exp_alerts:
          - exp_labels: {job: hutong, severity: warning}
            exp_annotations: {summary: "Less than 20% of the disk is free.", summary_zh: "磁盘剩余空间不足 20%。"}
  - interval: 1m
    input_series:
      - {series: 'hutong_state_slow_disk_total{job="hutong"}', values: 0x59 0+1x60}
    alert_rule_test:
      - {alertname: HutongDiskFailing, eval_time: 59m}
      - alertname: HutongDiskFailing
        eval_time: 90m
        exp_alerts:
          - exp_labels: {job: hutong, severity: critical}
            exp_annotations: {summary: "The disk is failing or stalling.", summary_zh: "磁盘出现故障或响应缓慢。"}
  - interval: 1m
    input_series:
      - {series: 'hutong_http_errors_total{job="hutong",status="500"}', values: 0x59 0+60x60}
    alert_rule_test:
      - {alertname: HutongServerErrors, eval_time: 59m}
      - alertname: HutongServerErrors
        eval_time: 90m
        exp_alerts:
          - exp_labels: {job: hutong, severity: warning}
            exp_annotations: {summary: "Requests keep failing.", summary_zh: "请求持续出错。"}
  - interval: 1m
    input_series:
      - {series: 'hutong_verdicts_total{job="hutong",result="indeterminate",province="310000"}', values: 0x59 0+20x60}
      - {series: 'hutong_verdicts_total{job="hutong",result="indeterminate"}', values: 0+60x120}
      - {series: 'hutong_verdicts_total{job="hutong",result="valid"}', values: 0+60x59 3600+60x60}
    alert_rule_test:
      - {alertname: HutongManyIndeterminate, eval_time: 59m}
      - alertname: HutongManyIndeterminate
        eval_time: 90m
        exp_alerts:
          - exp_labels: {job: hutong, severity: warning}
            exp_annotations: {summary: "More than 10% of all checks are indeterminate.", summary_zh: "超过 10% 的核验无法判定。"}
  - interval: 1m
    input_series:
      - {series: 'hutong_objections{job="hutong",side="home",condition="overdue"}', values: 0x59 1x60}
      - {series: 'hutong_objections{job="hutong",side="home",condition="unreadable"}', values: 0x59 1x60}
    alert_rule_test:
      - {alertname: HutongObjectionsOverdue, eval_time: 59m}
      - {alertname: HutongObjectionsStuck, eval_time: 59m}
      - alertname: HutongObjectionsOverdue
        eval_time: 90m
        exp_alerts:
          - exp_labels: {job: hutong, side: home, severity: warning}
            exp_annotations: {summary: "An objection has missed its deadline.", summary_zh: "有异议逾期未办结。"}
      - alertname: HutongObjectionsStuck
        eval_time: 90m
        exp_alerts:
          - exp_labels: {job: hutong, condition: unreadable, severity: warning}
            exp_annotations: {summary: "An objection cannot be flagged or decrypted.", summary_zh: "有异议无法标注或解密。"}
  - interval: 1m
    input_series:
      - {series: 'hutong_services_answers_total{job="hutong",province="310000",outcome="limited"}', values: _x60 9990x60}
      - {series: 'hutong_services_answers_total{job="hutong",province="330000",outcome="limited"}', values: 1x59 2x60}
      - {series: 'hutong_services_answers_total{job="hutong",province="440000",outcome="same"}', values: 0+60x120}
    alert_rule_test:
      - {alertname: HutongGuessing, eval_time: 59m}
      - alertname: HutongGuessing
        eval_time: 65m
        exp_alerts:
          - exp_labels: {job: hutong, province: "310000", severity: warning}
            exp_annotations: {summary: "A requester has reached a limit on guessing.", summary_zh: "有查询方触发了试探次数限制。"}
          - exp_labels: {job: hutong, province: "330000", severity: warning}
            exp_annotations: {summary: "A requester has reached a limit on guessing.", summary_zh: "有查询方触发了试探次数限制。"}
      - {alertname: HutongGuessing, eval_time: 90m}
  - interval: 1m
    input_series:
      - {series: 'hutong_backlog_age_seconds{job="hutong"}', values: 3x59 20x60}
      - {series: 'hutong_backlog_refused_total{job="hutong"}', values: 5x59 5+9x60}
    alert_rule_test:
      - {alertname: HutongBacklog, eval_time: 59m}
      - alertname: HutongBacklog
        eval_time: 90m
        exp_alerts:
          - exp_labels: {job: hutong, severity: warning}
            exp_annotations: {summary: "Status changes are taking more than 10 s to reach other provinces.", summary_zh: "状态变更超过 10 秒仍未送达外省。"}
      - {alertname: HutongWritersRefused, eval_time: 59m}
      - alertname: HutongWritersRefused
        eval_time: 90m
        exp_alerts:
          - exp_labels: {job: hutong, severity: warning}
            exp_annotations: {summary: "Submissions from authorities are repeatedly refused because the cluster is busy.", summary_zh: "集群繁忙，签发机关的提交持续被拒绝。"}
  - interval: 1m
    input_series:
      - {series: 'hutong_key_server_failing{job="hutong"}', values: 0x59 1x60}
    alert_rule_test:
      - {alertname: HutongKeyServerFailing, eval_time: 59m}
      - alertname: HutongKeyServerFailing
        eval_time: 90m
        exp_alerts:
          - exp_labels: {job: hutong, severity: critical}
            exp_annotations: {summary: "A node's key server is failing.", summary_zh: "节点的密钥服务器不可用。"}
  - interval: 1m
    input_series:
      - {series: 'hutong_standing_problems{job="hutong"}', values: 0x59 1x60}
    alert_rule_test:
      - {alertname: HutongNotAccepted, eval_time: 59m}
      - alertname: HutongNotAccepted
        eval_time: 90m
        exp_alerts:
          - exp_labels: {job: hutong, severity: critical}
            exp_annotations: {summary: "Other provinces may not accept this province's data. Run hutong doctor.", summary_zh: "外省可能不接受本省的数据，请运行 hutong doctor。"}
  - interval: 1m
    input_series:
      - {series: 'hutong_auditlog_problem{job="hutong"}', values: 0x59 1x60}
      - {series: 'hutong_auditlog_omitted_total{job="hutong"}', values: 5x59 5+9x60}
    alert_rule_test:
      - {alertname: HutongAuditLog, eval_time: 59m}
      - alertname: HutongAuditLog
        eval_time: 90m
        exp_alerts:
          - exp_labels: {job: hutong, severity: critical}
            exp_annotations: {summary: "The audit log is failing or was tampered with.", summary_zh: "审计日志出现故障或遭到篡改。"}
      - {alertname: HutongAuditOmits, eval_time: 59m}
      - alertname: HutongAuditOmits
        eval_time: 90m
        exp_alerts:
          - exp_labels: {job: hutong, severity: warning}
            exp_annotations: {summary: "The audit log is counting some requests instead of recording them.", summary_zh: "审计日志对部分请求仅计数，未逐条记录。"}
  - interval: 1m
    input_series:
      - {series: 'hutong_mirrors_last_contact_timestamp_seconds{job="hutong",instance="a",mirror="silent"}', values: 1+60x59 3541x60}
      - {series: 'hutong_mirrors_last_contact_timestamp_seconds{job="hutong",instance="a",mirror="gated"}', values: 0x120}
      - {series: 'hutong_mirrors_last_contact_timestamp_seconds{job="hutong",instance="a",mirror="well"}', values: 1+60x120}
      - {series: 'hutong_mirrors_last_contact_timestamp_seconds{job="hutong",instance="cut-off",mirror="well"}', values: 1x120}
      - {series: 'hutong_mirrors_lag_seconds{job="hutong",mirror="slow"}', values: 1x59 60+60x60}
      - {series: 'hutong_mirrors_lacking_provinces{job="hutong",mirror="partial"}', values: 0x59 1x60}
      - {series: 'hutong_mirrors_records_waiting_seconds{job="hutong",mirror="stuck"}', values: 0+60x120}
      - {series: 'hutong_mirrors_records_lost_total{job="hutong",mirror="full"}', values: 5x59 9x60}
    alert_rule_test:
      - {alertname: HutongMirrorSilent, eval_time: 59m}
      - alertname: HutongMirrorSilent
        eval_time: 90m
        exp_alerts:
          - exp_labels: {job: hutong, mirror: silent, severity: warning}
            exp_annotations: {summary: "A mirror has stopped reporting.", summary_zh: "有镜像节点停止上报。"}
      - {alertname: HutongMirrorBehind, eval_time: 59m}
      - alertname: HutongMirrorBehind
        eval_time: 90m
        exp_alerts:
          - exp_labels: {job: hutong, mirror: slow, severity: warning}
            exp_annotations: {summary: "A mirror lags behind the province's nodes.", summary_zh: "有镜像节点落后于本省节点。"}
          - exp_labels: {job: hutong, mirror: partial, severity: warning}
            exp_annotations: {summary: "A mirror lags behind the province's nodes.", summary_zh: "有镜像节点落后于本省节点。"}
      - {alertname: HutongMirrorRecords, eval_time: 59m}
      - alertname: HutongMirrorRecords
        eval_time: 90m
        exp_alerts:
          - exp_labels: {job: hutong, mirror: stuck, severity: warning}
            exp_annotations: {summary: "A mirror cannot deliver its usage records.", summary_zh: "有镜像节点的用证记录无法送达。"}
          - exp_labels: {job: hutong, mirror: full, severity: warning}
            exp_annotations: {summary: "A mirror cannot deliver its usage records.", summary_zh: "有镜像节点的用证记录无法送达。"}

  - name: usage records
    interval: 1m
    input_series:
      - {series: 'hutong_use_records_lost_total{instance="a",reason="disk"}', values: 0x59 9x60}
      - {series: 'hutong_use_records_capacity_days{instance="b"}', values: 0x59 25x60}
      - {series: 'hutong_use_records_keep_days{instance="b"}', values: 180x120}
      - {series: 'hutong_use_records_database_failing_seconds{instance="a"}', values: 0x59 1+60x60}
    alert_rule_test:
      - {alertname: HutongRecordsLost, eval_time: 59m}
      - alertname: HutongRecordsLost
        eval_time: 90m
        exp_alerts:
          - exp_labels: {instance: a, severity: warning}
            exp_annotations: {summary: "Usage records have been lost, or are running out of space.", summary_zh: "用证记录已有丢失，或空间将不足。"}
          - exp_labels: {instance: b, severity: warning}
            exp_annotations: {summary: "Usage records have been lost, or are running out of space.", summary_zh: "用证记录已有丢失，或空间将不足。"}
      - {alertname: HutongRecordsDatabase, eval_time: 59m}
      - alertname: HutongRecordsDatabase
        eval_time: 90m
        exp_alerts:
          - exp_labels: {instance: a, severity: warning}
            exp_annotations: {summary: "Usage records cannot be written to PostgreSQL.", summary_zh: "用证记录无法写入 PostgreSQL。"}
  - name: the last node stops
    interval: 1m
    input_series:
      - {series: 'up{job="hutong", instance="1"}', values: 0x120}
      - {series: 'up{job="hutong", instance="2"}', values: 1x59 0x60}
      - {series: 'up{job="hutong-other"}', values: 1x120}
    alert_rule_test:
      - {alertname: HutongClusterDown, eval_time: 59m}
      - alertname: HutongClusterDown
        eval_time: 70m
        exp_alerts:
          - exp_labels: {job: hutong, severity: critical}
            exp_annotations: {summary: "All nodes are down or unreachable.", summary_zh: "所有节点均已停机或无法连接。"}
  - name: the forwarding agents stop with their nodes
    interval: 1m
    input_series:
      - {series: 'up{job="hutong"}', values: 1x59}
    alert_rule_test:
      - {alertname: HutongClusterDown, eval_time: 59m}
      - alertname: HutongClusterDown
        eval_time: 70m
        exp_alerts:
          - exp_labels: {job: hutong, severity: critical}
            exp_annotations: {summary: "All nodes are down or unreachable.", summary_zh: "所有节点均已停机或无法连接。"}
  - name: a firewall blocks one province
    interval: 1m
    input_series:
      - {series: 'hutong_use_records_waiting_seconds{job="hutong", province="330000"}', values: 0+60x120}
      - {series: 'hutong_use_records_waiting_seconds{job="hutong", province="340000"}', values: 0+60x120}
      - {series: 'hutong_province_admitted{job="hutong", province="340000"}', values: 0x120}
    alert_rule_test:
      - {alertname: HutongRecordsUndelivered, eval_time: 59m}
      - alertname: HutongRecordsUndelivered
        eval_time: 70m
        exp_alerts:
          - exp_labels: {job: hutong, province: "330000", severity: warning}
            exp_annotations: {summary: "Usage records have not reached a province for an hour. Check the firewalls.", summary_zh: "用证记录已有一小时未能送达某省，请检查防火墙。"}

  - name: one licence store fails and is repaired, and another is overloaded
    interval: 1m
    input_series:
      - {series: 'hutong_store_failing{job="hutong",store="cards",cause="token"}', values: 1x5 stale}
      - {series: 'hutong_store_failing{job="hutong",store="titles",cause="busy"}', values: 1x10}
    alert_rule_test:
      - alertname: HutongStoreFailing
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: hutong, store: cards, cause: token, severity: critical}
            exp_annotations: {summary: "A licence store keeps failing; the labels name the store and the cause.", summary_zh: "证照库持续故障，名称和原因见标签。"}
      - {alertname: HutongStoreFailing, eval_time: 8m}
      - alertname: HutongStoreBusy
        eval_time: 2m
        exp_alerts:
          - exp_labels: {job: hutong, store: titles, severity: warning}
            exp_annotations: {summary: "A licence store gets more queries than maxCalls allows.", summary_zh: "证照库的查询量超过了 maxCalls 的限制。"}

# Every setting that is equal on all nodes of a province. It belongs in settings.yaml in the key directory, and `hutong province publish`
# puts it in force. Nothing here is secret: tokens and keys are files in the nodes' directories (node.yaml lists their names).
api:
  allow: [127.0.0.0/8, 10.31.0.0/16] # allowed clients; default: loopback and the nodes' own addresses
  rate: {perSecond: 200, burst: 400} # by client address, IPv6 by /56; default: no limit
  followers: [10.31.8.0/24]          # may read the files for mirrors without a token; default: loopback and private ranges; []: nobody
  trustedProxies: [10.31.0.250/32]   # front ends that set X-Forwarded-For and X-Forwarded-Proto
  machineTokensOnly: true            # people must sign in with SM2 certificates: docs/operate/assessment.md
  sharing: {publicURL: "https://hutong.example"} # serve GB/T 36906 and CertShare: docs/integrate/sharing.md
  oidc:                              # single sign-on: docs/operate/routine.md
    issuer: https://id.example
    clientID: hutong
    redirectURL: https://hutong.example/v1/session/oidc/callback
    roles: [{group: platform, role: operator}]

cluster:
  autopilot: {off: true}             # new nodes get their vote only from `hutong cluster role`

federation:
  allow: [10.0.0.0/8]                # ranges for inbound and outbound connections; default: all

records:                             # records of use: docs/integrate/services.md
  off: false                         # true keeps none
  keep: 4320h                        # of verdicts: 180 days
  keepQueries: 26304h              # of queries, with the fields and copies given out: three years
  postgres: postgres://hutong@db.example/records?sslmode=verify-full&passfile=/etc/hutong/pgpass   # without a password

services:                            # answers about this province's credentials: docs/integrate/services.md
  identityType: 11990000000000001G001   # the credential type that identity checks use
  openTypes: [11100000000019713D001]    # any requester may ask their status and compare them by identifier; default: none
  missesPerPerson: 10                # failed comparisons per hour and requesting province
  missesPerRequester: 300
  offices:                           # names of own requesters on their copies; default: the name in the trust list
    11310000002420164J: 示例区政务服务中心
  rights:                            # allowed without the holder's code
    - province: "310000"
      authority: 11310000002420164J      # or "*" for all requesters of that province
      operations: [search, info, copy]   # also status, compare, identity
      types: [11990000000000001G001]     # default: all
      law: 个人信息保护法第三十四条
  codes:                             # what the province's own codes release (docs/integrate/services.md); default: the status and a masked name
    - pattern: app
      types: [11990000000000001G001]     # closed types that the code opens
      fields: [certificateHolderName]    # in full; holderPhoto releases the holder's photo
      holderCode: [info, copy]       # showing a live code is consent to one of these
      matchOnly: false               # true: not even the masked name

stores:                              # docs/operate/stores.md. A licence belongs to the first that fits. Each needs store-NAME.token.
  - {name: housing, types: ["11100000MB03271699001"], dialect: gbt36906, address: "https://titles.example/license/national", tlcp: true}
  - {name: library, patterns: [app-code], localNumbers: true, allIdentifiers: true, maxCalls: 512, dialect: adapter, address: "https://adapter.example"}

objections:                          # docs/integrate/services.md
  acceptDays: 2                      # working days to accept or refuse
  decideDays: 5                      # working days from acceptance to the decision
  checkingDays: 10                   # the same for a hard case
  holidays: ["2026-01-01", "2026-01-02"]   # from the State Council's yearly notice
  workdays: ["2026-01-04"]           # Saturdays and Sundays that are working days (调休)
  keepDays: 180                      # after the last step
  quota: 10000                       # stored objections per filing province; one filer may use half

crls:                                # that the trust list names, fetched from public and private addresses: docs/operate/enrol.md
  interval: 1m                       # between two fetches of an address; 1s to 24h
  allow: [100.64.0.0/10]             # further ranges

audit:                               # docs/operate/assessment.md
  # readers: [MFkwEwYH...]           # SM2 public keys that can decrypt the entries; default: the key directory's auditor key
  keepDays: 180                      # 180 to 3650

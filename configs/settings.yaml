# This example shows all settings that the nodes of a province share. Put them in settings.yaml in
# the key directory, and run `hutong province publish` to apply them. The file contains no secrets:
# tokens and keys are separate files in each node's directory, as listed in node.yaml.
api:
  allow: [127.0.0.0/8, 10.31.0.0/16] # allowed clients; default: loopback and the nodes' own addresses
  rate: {perSecond: 200, burst: 400} # per client address (per /56 for IPv6); default: no limit
  # Clients that may download the files for mirrors without a token. The default is loopback and
  # private ranges, and an empty list allows nobody.
  followers: [10.31.8.0/24]
  trustedProxies: [10.31.0.250/32]   # reverse proxies that set X-Forwarded-For and X-Forwarded-Proto
  machineTokensOnly: true            # people must sign in with SM2 certificates: docs/reference/assessment.md
  sharing:                           # serve GB/T 36906 and CertShare: docs/reference/sharing.md
    publicURL: https://hutong.example
    # If a search finds nothing here, ask the province in the holder's number about these types. Default: none.
    holderProvinces: {"440000": [11100000000013338W011]}
  oidc:                              # single sign-on: docs/reference/access.md
    issuer: https://id.example
    clientID: hutong
    redirectURL: https://hutong.example/v1/session/oidc/callback
    roles: [{group: platform, role: operator}]

cluster:
  autopilot: {off: true}             # new nodes become voters only through `hutong cluster role`

federation:
  allow: [10.0.0.0/8]                # ranges for inbound and outbound connections; default: all

records:                             # usage records: docs/reference/records.md
  off: false                         # true disables usage records
  keep: 4320h                        # retention period for verdicts: 180 days
  keepQueries: 26304h                # retention period for queries, including the fields and copies released: three years
  postgres: postgres://hutong@db.example/records?sslmode=verify-full&passfile=/etc/hutong/pgpass   # must not contain a password

services:                            # queries about this province's credentials: docs/reference/services.md
  identityType: 11990000000000001G001   # the credential type that identity checks use
  openTypes: [11100000000019713D001]    # types open to all requesters for status queries and comparisons by identifier; default: none
  missesPerPerson: 10                # failed comparisons per hour and office; twice as many for a whole province
  missesPerRequester: 300
  requesters:                        # exceptions for single offices: docs/reference/stores.md
    - {province: "330000", authority: 12330000000000094Y, misses: 2000}    # replaces missesPerRequester
    - {province: "310000", authority: 11310000700000001N, blocked: true}   # refuses all of its queries
  offices:                           # the names that holders see, and that copies show for local offices; default: the name in the trust list
    11310000002420164J: 示例区政务服务中心
  rights:                            # operations that are allowed without the holder's code
    - province: "310000"
      authority: 11310000002420164J      # or "*" for all requesters of that province
      operations: [search, info, copy]   # also status, compare, identity; and original, beside copy: docs/integrate/stores.md
      types: [11990000000000001G001]     # default: all
      law: 个人信息保护法第三十四条
    - {province: "330000", authorities: [12330000000000094Y], operations: [identity], law: 旅馆业治安管理办法}   # a list of offices
  codes:                             # what the province's own codes release (docs/reference/services.md); default: the status and a masked name
    - pattern: app
      types: [11990000000000001G001]     # restricted types that the code gives access to
      fields: [certificateHolderName]    # released unmasked; holderPhoto releases the holder's photo
      holderCode: [info, copy]       # by showing a live code, the holder consents to one of these operations
      matchOnly: false               # true withholds even the masked name

# A licence is routed to the first store that matches it. Each store requires a store-NAME.token
# file. See docs/reference/stores.md.
stores:
  - {name: housing, types: ["11100000MB03271699001"], dialect: gbt36906, address: "https://titles.example/license/national", tlcp: true}
  - {name: library, patterns: [app-code], localNumbers: true, allIdentifiers: true, maxCalls: 512, dialect: adapter, address: "https://adapter.example"}

objections:                          # docs/reference/services.md
  acceptDays: 2                      # working days to accept or refuse
  decideDays: 5                      # working days from acceptance to the decision
  checkingDays: 10                   # replaces decideDays for a complex case
  holidays: ["2026-01-01", "2026-01-02"]   # from the State Council's yearly notice
  workdays: ["2026-01-04"]           # Saturdays and Sundays that are working days (调休)
  keepDays: 180                      # retention period, counted from an objection's last step
  quota: 10000                       # stored objections per filing province; one filer may use half

# The CRLs in the trust list are fetched from public and private addresses. See
# docs/reference/crls.md.
crls:
  interval: 1m                       # how often each CRL is fetched; 1s to 24h
  allow: [100.64.0.0/10]             # additional address ranges to fetch from

audit:                               # docs/operate/assessment.md
  # readers: [MFkwEwYH...]           # SM2 public keys that can decrypt the entries; default: the key directory's auditor key
  keepDays: 180                      # 180 to 3650

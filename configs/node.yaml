# One node of a province's three-node cluster. Paths are relative to this file's directory.
# `hutong node --config FILE --check` checks a configuration and the files that it names. `hutong province nodes` writes such files.
province: "310000"
node: shanghai-1                     # one of cluster.members[].id
dataDir: data/shanghai-1             # used only by this node; created with mode 0700

cluster:
  # listen: 192.168.0.1:7100         # local address behind a gateway or in a container
  bootstrap: true                    # form the cluster from members if the data directory is empty
  id: "5f1c0a7e5f1c0a7e5f1c0a7e5f1c0a7e5f1c0a7e5f1c0a7e5f1c0a7e5f1c0a7e" # random, made once for the cluster
  heartbeat: 1s                      # Raft heartbeat and election timeout
  autopilot:                         # defines health; healthy new nodes are promoted automatically
    lastContact: 10s                 # maximum time since contact with the leader
    maxTrailing: 1000                # maximum number of missing entries
    stabilization: 10s               # how long it must have been healthy
  members:                           # founding members and their addresses; afterwards the registry decides membership
    - {id: shanghai-1, address: "10.31.0.1:7100"}
    - {id: shanghai-2, address: "10.31.0.2:7100"}
    - {id: shanghai-3, address: "10.31.0.3:7100"}
  tls:                               # mutual TLS 1.3 between the nodes; reloaded when the files change
    certificate: keys/cluster.pem    # with this node's id: `hutong province nodes` and `hutong province renew` make it
    key: keys/cluster-key.pem        # encrypted, mode 0600
    ca: keys/cluster-ca.pem          # of this cluster alone
  # TLCP in place of tls; `hutong province tlcp enable` writes it (docs/secure/tlcp.md)
  # tlcp: {certificate: tlcp-cluster.pem, signKey: tlcp-cluster-sign-key.pem, encryptKey: tlcp-cluster-encrypt-key.pem, ca: tlcp-ca.pem}

disk:
  limit: 5s                            # how long the disk may hang or fail before the node transfers leadership and exits
  reserveMiB: 64                       # a file to remove when the disk is full (hutong node --free-reserve); 0: none; opening the state may take 40
  cacheMiB: 0                          # read cache; may use twice as much memory. 0: 192, and more for a state above 2.6 GiB. Less slows lookups in large logs.
                                       # Writes take up to 32 MiB of it, so under 40 means 40
  auditShare: 0.03                     # share of one core for re-verifying stored data; starts a minute after startup

verify:
  tablesMiB: 64                        # tables for the keys of the trust lists, which make verifying several times as fast: 4 keys a MiB; 0: none

federation:
  identity: keys/peer.pem            # this node's libp2p key, encrypted
  listen: 10.31.0.1:7200             # for other provinces; the lists name the address that they dial
  exchange: 10s                      # interval of the exchange with random peers; new heads are pushed immediately
  # allow: [10.0.0.0/8]              # ranges for inbound and outbound connections; default: all
  # tlcp: {certificate: tlcp-federation.pem, signKey: tlcp-federation-sign-key.pem, encryptKey: tlcp-federation-encrypt-key.pem}
  # via: {"10.33.0.1:7200": "10.31.0.9:9331"}   # listed address: the port of the local gateway that forwards to it
  # networkKey: keys/federation.key   # shared by all nodes of the federation: `hutong national federation-key` makes it
  # directory: /gate/in              # also follow these files, from a gate or a memory stick: docs/operate/gate.md

records:                             # records of use (docs/integrate/records.md)
  # off: true                        # keep none; use the same value on all nodes
  keep: 4320h                        # of verdicts: 180 days
  keepQuestions: 26304h              # of questions, with the fields and copies given out: three years
  # maxMiB: 32768                    # default: a quarter of the disk; beyond it the largest province loses its oldest records
  # postgres: postgres://hutong@db.example/records?sslmode=verify-full&passfile=/etc/hutong/pgpass   # docs/operate/records.md

# services:                          # answers about this province's credentials (docs/integrate/services.md); the same on all nodes
#   identityType: 11990000000000001G001   # the credential type that identity checks use
#   openTypes: [11100000000019713D001]    # any asker may ask their status and compare them by identifier; default: none
#   missesPerPerson: 10              # failed comparisons per hour and asking province
#   missesPerAsker: 300
#   offices:                         # names of own askers on their copies; default: the name in the trust list
#     11310000002420164J: 示例区政务服务中心
#   rights:                          # allowed without the holder's code
#     - province: "310000"
#       authority: 11310000002420164J     # or "*" for all askers of that province
#       operations: [search, info, copy]   # also status, compare, identity
#       types: [11990000000000001G001]    # default: all
#       law: 个人信息保护法第三十四条
#   codes:                           # what the province's own codes release (docs/integrate/codes.md); default: the status and a masked name
#     - pattern: app
#       types: [11990000000000001G001]    # closed types that the code opens
#       fields: [certificateHolderName]   # in full
#       holderCode: [info, copy]     # showing a live code is consent to one of these
#       matchOnly: false             # true: not even the masked name

# objections:                        # docs/integrate/objections.md; the same on all nodes
#   acceptDays: 2                    # working days to accept or refuse
#   decideDays: 5                    # working days from acceptance to the decision
#   checkingDays: 10                 # the same for a hard case
#   holidays: ["2026-01-01", "2026-01-02"]   # from the State Council's yearly notice
#   workdays: ["2026-01-04"]         # Saturdays and Sundays that are working days (调休)
#   keepDays: 180                    # after the last step
#   quota: 10000                     # stored objections per filing province; one filer may use half

# crls:                              # that the trust list names, fetched by the leader from public and private addresses: docs/operate/crls.md
#   interval: 1m                     # between two fetches of an address; 1s to 24h
#   allow: [100.64.0.0/10]           # further ranges

api:
  listen: 10.31.0.1:8100
  allow: [127.0.0.0/8, 10.31.0.0/16] # allowed clients; default: loopback only
  tokens: access.yaml                # of the authorities that push status changes: `hutong province access add`
  # machineTokensOnly: true          # people must sign in with SM2 certificates, the same on all nodes: docs/secure/login.md
  rate: {perSecond: 200, burst: 400} # by client address, IPv6 by /56; perSecond 0: no limit
  # followers: [10.31.8.0/24]        # may read the files for mirrors without a token; default: loopback and private ranges; []: nobody
  # drain: 5s                        # behind a load balancer: fail /readyz for this long before stopping (docs/operate/upgrades.md)
  # url: https://n1.hutong.example   # in the address list; default: the host of the cluster address, with this port
  # region: "310100"                 # where the node stands; default: the province (docs/integrate/nearest.md)
  # sharing: {publicURL: "https://hutong.example"} # serve GB/T 36906 and CertShare: docs/integrate/sharing.md
  # Only TLCP, instead of tls: docs/secure/tlcp.md
  # tlcp: {certificate: api.pem, signKey: api-sign-key.pem, encryptKey: api-encrypt-key.pem, ca: tlcp-ca.pem} # ca verifies clients
  #   for peers like GmSSL, any tlcp section also takes oneClientCertificate and signMessages
  # requireClientCertificate: false
  # console: {listen: "10.31.0.1:8200", tlcp: {certificate: api.pem, signKey: api-sign-key.pem, encryptKey: api-encrypt-key.pem}}
  # monitor: 127.0.0.1:8102          # plain HTTP for probes and Prometheus; loopback only
  # HTTPS, proxies and single sign-on: docs/console/signin.md
  # tls: {certificate: api.crt, key: keys/api.key, selfSigned: [10.31.0.1]} # omit selfSigned if a CA issues the certificate
  # trustedProxies: [10.31.0.250/32] # front ends that set X-Forwarded-For and X-Forwarded-Proto
  # oidc: {issuer: "https://id.example", clientID: hutong, redirectURL: "https://hutong.example/v1/session/oidc/callback", roles: [{group: platform, role: operator}]}

# The licence stores of the province: docs/operate/stores.md. A licence belongs to the first that fits. With tlcp: {ca: tlcp-ca.pem}, the node speaks only TLCP to it.
# stores:
#   - {name: housing, types: ["11100000MB03271699001"], dialect: gbt36906, address: "https://titles.example/license/national", tokenFile: keys/titles-token}
#   - {name: library, patterns: [app-code], localNumbers: true, allIdentifiers: true, maxCalls: 512, dialect: adapter, address: "https://adapter.example", tokenFile: keys/adapter-token}

keys:
  head: [keys/head.pem]              # shared by the cluster
  secret: keys/secret-1.pem          # protects sessions, holders' codes, links and objections; the same on all nodes (docs/secure/keys.md)
  # earlierSecrets: [keys/secret-0.pem]   # still decrypt stored objections after `hutong province secret add`
  # subject: [keys/subject-1.pem]    # derive subjects from identifiers; `hutong province init` creates the first
  # storage: [keys/storage-1.pem]    # encrypt data and backups, newest first; `hutong province storage-key add` creates them
  # encryption: [keys/encryption-1.pem]   # decrypt questions and answers; `hutong province encryption-key add` creates them
  # audit: keys/audit-1.pem          # signs the audit log and switches it on; `hutong province audit-key add` creates it
  operator: keys/operator.pem        # signs CRL imports, and for authorities that cannot; leave out to refuse both
  passphraseFile: /run/hutong/passphrase # mode 0600, never beside the keys; else the environment's HUTONG_PASSPHRASE
  # holder: /run/hutong-keys/socket  # a key holder in place of passphraseFile (docs/secure/key-holder.md); else HUTONG_KEY_HOLDER

# audit:                             # needs keys.audit; see docs/secure/audit.md
#   readers: [MFkwEwYH...]           # SM2 public keys that can decrypt the entries
#   dir: data-audit                  # default: dataDir with -audit appended
#   checkpoint: data-audit.checkpoint   # witnesses the end of the log; best on another volume
#   keepDays: 180                    # 180 to 3650
#   anonymousMiB: 64                 # a day; further anonymous requests are only counted
#   minFreeMiB: 512                  # with less free space, look-ups are only counted

log:
  level: info

# Keep this required setting last: a truncated file is then rejected.
# SM3 of the payload of the national list to start from: `hutong national sign` prints it.
nationalPin: "0000000000000000000000000000000000000000000000000000000000000000"

# The node.yaml of a mirror; see docs/operate/mirrors.md. Only nationalPin and one of mirror.upstreams and mirror.home are required.
#
# Beside it lie, all optional:
#   national.json, settings.json     the pinned national list, and the province's signed settings
#   mirror.token                     goes only to mirror.home
#   upstream.token                   for upstreams whose api.followers does not list this mirror
#   upstream-ca.pem                  default: the system's CAs. SM2 CAs select TLCP, and tlcp-mirror.pem is then the mirror's pair.
#   https.pem, https-key.pem, storage-N.pem, audit-N.pem     as for a node
province: "320000"
node: suzhou                 # its name in the log and in /v1/node

mirror:
  home:                      # nodes of the province, for queries, live codes and records of use
    - https://node-1.js.example:8100
    - https://node-2.js.example:8100
  # upstreams: [/gate/in]    # followed all at once: nodes, mirrors, or directories with their files; default: home
  # publish: /gate/out       # keep this directory filled, for a one-way gate: docs/operate/mirrors.md
  # publishRateKiB: 1024     # a second, for the copies that repair lost files

api:
  listen: 10.32.5.1:8100
  allow: [10.32.5.0/24]      # default: the province's published list; without a bundle, loopback and private addresses
  region: "320500"           # clients in this city prefer the mirror
  rate: {perSecond: 200, burst: 400}

# verify: {tablesOff: true}  # only the library verifies SM2 signatures, more slowly: docs/reference/settings.md

# Keep this required setting last: a truncated file is then rejected.
nationalPin: "0000000000000000000000000000000000000000000000000000000000000000"

# A mirror with HTTPS, limits and encryption at rest: `hutong mirror --config mirror.yaml`. See docs/operate/mirror.md.
# Only mirror.upstreams and nationalPin are required. Paths are relative to this file.
province: "320000"
node: suzhou                 # its name in the log and in /v1/node
dataDir: data/suzhou

mirror:
  upstreams:                 # followed all at once: nodes, mirrors, or directories with their files
    - https://node-1.js.example:8100
    - https://node-2.js.example:8100
  ca: province-ca.pem        # default: the system's CAs. SM2 CAs select TLCP.
  home:                      # nodes of the province, for questions, live codes and records of use
    - https://node-1.js.example:8100
    - https://node-2.js.example:8100
  tokenFile: suzhou.token    # from `hutong province mirror add`; it goes only to home
  # publish: /gate/out       # keep this directory filled, for a one-way gate: docs/operate/gate.md
  # publishRateKiB: 1024     # a second, for the copies that repair lost files

api:
  listen: 10.32.5.1:8201
  allow: [10.32.5.0/24]      # default: loopback and private addresses
  region: "320500"           # clients in this city prefer the mirror
  rate: {perSecond: 200, burst: 400}
  tls: {certificate: api.crt, key: api.key}

keys:
  storage: [keys/storage-1.pem]   # encrypts the folder; it signs nothing
  passphraseFile: /run/hutong/passphrase

# Keep this required setting last: a truncated file is then rejected.
nationalPin: "0000000000000000000000000000000000000000000000000000000000000000"

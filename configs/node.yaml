# Every setting of one node. `hutong province pack` writes this file into the node's bundle, and needs only the settings without a
# default. To change one, put it under `nodes:` in the key directory's settings.yaml. `hutong node run --check` checks the result.
#
# Keys and certificates lie beside this file under fixed names; the highest number is the newest key:
#   national.json, settings.json             the pinned national list, and the province's signed settings
#   head-N.pem, secret-N.pem, peer.pem       required
#   subject-N.pem, encryption-N.pem, operator-N.pem, storage-N.pem (encrypts the data), audit-N.pem (switches the audit log on)
#   cluster.pem, cluster-key.pem, cluster-ca.pem     mutual TLS; required unless all members are on loopback
#   https.pem, https-key.pem                 switch HTTPS on; may be replaced by a licensed CA's certificate and its plain key
#   tlcp-NAME.pem, tlcp-NAME-sign-key.pem, tlcp-NAME-encrypt-key.pem    for cluster, federation and api; console and stores may have their own
#   tlcp-ca.pem                              the CAs of the other side; tlcp-NAME-ca.pem replaces it for one connection
#   store-NAME.token, store-NAME-key.pem, store-NAME-ca.pem, oidc.secret, oidc-ca.pem
province: "310000"
node: shanghai-1                     # one of cluster.members[].id
# dataDir: /srv/disk/data            # default: /var/lib/hutong/data for /etc/hutong/node.yaml, else data beside this file.
                                     # Its parent must be writable, and it must be neither a mount point nor a link.

cluster:
  id: "5f1c0a7e5f1c0a7e5f1c0a7e5f1c0a7e5f1c0a7e5f1c0a7e5f1c0a7e5f1c0a7e" # random, made once for the cluster
  members:                           # those without `joined: true` found the cluster; afterwards the registry decides membership
    - {id: shanghai-1, address: "10.31.0.1:7100"}
    - {id: shanghai-2, address: "10.31.0.2:7100"}
    - {id: shanghai-3, address: "10.31.0.3:7100"}
  # listen: 192.168.0.1:7100         # behind a gateway or in a container; the other listeners follow its host

federation:
  listen: 10.31.0.1:7200             # for other provinces; default: the cluster's port + 100
  # via: {"10.33.0.1:7200": "10.31.0.9:9331"}   # listed address: the port of the local gateway that forwards to it
  # directory: /gate/in              # also follow these files, from a gate or a memory stick: docs/operate/mirrors.md

api:
  listen: 10.31.0.1:8100             # default: the cluster's port + 1000
  # drain: 5s                        # behind a load balancer: fail /readyz for this long before stopping (docs/operate/nodes.md)
  # url: https://n1.hutong.example   # in the address list; default: the host of the cluster address, with this port
  # region: "310100"                 # where the node stands; default: the province (docs/integrate/http.md)
  # monitor: 127.0.0.1:8102          # plain HTTP for probes and Prometheus; loopback only

# tlcp:                              # docs/operate/assessment.md
#   connections: [cluster, federation, api]   # these speak only TLCP
#   console: 10.31.0.1:8200          # a second listener, for browsers
#   requireClientCertificate: [api, console]  # api implies console
#   oneClientCertificate: [stores]   # for peers that read the standard like GmSSL
#   signMessages: [stores]

# disk:
#   cacheMiB: 192                    # read cache; may use twice as much memory. Default: about a sixth of the machine's or container's memory.

# verify:
#   tablesOff: true                  # only the library verifies SM2 signatures, more slowly: docs/reference/settings.md

# records:
#   maxMiB: 32768                    # default: a quarter of the disk; beyond it the largest province loses its oldest records

# audit:                             # docs/operate/assessment.md
#   dir: data-audit                  # default: dataDir with -audit appended
#   checkpoint: data-audit.checkpoint   # witnesses the end of the log; best on another volume

# keys:                              # default: HUTONG_PASSPHRASE or HUTONG_KEY_SERVER, else these two paths where they exist
#   passphraseFile: /run/hutong/passphrase   # mode 0600, never beside the keys
#   server: /run/hutong-keys/socket  # docs/operate/assessment.md

log:
  level: info

# settingsKey: MFkwEwYH...           # the public key that signs the province's settings (settings.yaml)

# Keep this required setting last: a truncated file is then rejected.
# SM3 of the payload of the national list to start from.
nationalPin: "0000000000000000000000000000000000000000000000000000000000000000"

# One node of a province's three-node cluster. Paths are relative to this file's folder.
# `hutong node --config FILE --check` says whether a file, and those that it names, can be used. `hutong province nodes` writes such files.
province: "310000"
node: shanghai-1                     # one of cluster.members[].id
dataDir: data/shanghai-1             # for this node alone; made when absent, mode 0700

cluster:
  # listen: 192.168.0.1:7100         # the machine's own address, where the others reach it at another one (a gateway, a container)
  bootstrap: true                    # form the cluster from members when the data folder is empty; never again after
  id: "5f1c0a7e5f1c0a7e5f1c0a7e5f1c0a7e5f1c0a7e5f1c0a7e5f1c0a7e5f1c0a7e" # random, made once for the cluster
  heartbeat: 1s                      # Raft heartbeat and election timeout
  autopilot:                         # when a node is healthy; healthy ones that joined get a vote by themselves
    lastContact: 10s                 # since it heard from the leader
    maxTrailing: 1000                # entries that it lacks
    stabilization: 10s               # how long it must have been healthy
  members:                           # where the nodes are reached; they found the cluster, and later its registry says who belongs to it
    - {id: shanghai-1, address: "10.31.0.1:7100"}
    - {id: shanghai-2, address: "10.31.0.2:7100"}
    - {id: shanghai-3, address: "10.31.0.3:7100"}
  tls:                               # between the nodes, TLS 1.3 both ways; read again when the files change
    certificate: keys/cluster.pem    # with this node's id: `hutong province nodes` and `hutong province renew` make it
    key: keys/cluster-key.pem        # encrypted, mode 0600
    ca: keys/cluster-ca.pem          # of this cluster alone

disk:
  limit: 5s                            # how long the disk may hang or fail before the node hands over and ends
  reserveMiB: 64                       # a file to remove when the disk is full (hutong node --free-reserve); 0: none; opening the state may take 40
  cacheMiB: 0                          # what was read of the state and is kept in memory; it takes up to twice as much. 0: 192, or a 16th of a state above 3 GiB. Less makes look-ups in large logs slower
  auditShare: 0.03                     # of one core's time, for verifying all that is stored again and again; from a minute after the start on

verify:
  tablesMiB: 64                        # tables for the keys of the trust lists, which make verifying several times as fast: 4 keys a MiB; 0: none

federation:
  identity: keys/peer.pem            # this node's libp2p key, encrypted
  listen: 10.31.0.1:7200             # for other provinces; the lists name the address that they dial
  exchange: 10s                      # exchange with random peers of random provinces; pushes need no waiting
  # allow: [10.0.0.0/8]              # address ranges from which peers may connect and where they are dialled; default: all
  # networkKey: keys/federation.key   # shared by all nodes of the federation: `hutong national federation-key` makes it

records:                             # of use: which credential was judged when, where and how (docs/records.md)
  # off: true                        # none; on all nodes of the cluster alike
  keep: 4320h                        # 180 days
  maxMiB: 4096                       # on this node's disk, about; then the oldest of whoever has most go

# statusLists:                       # of partners and central authorities (docs/formats/status-list.md), fetched by the leader from public addresses
#   allow: [10.0.0.0/8]              # and from these ranges, such as the province's intranet
#   ca: keys/intranet-ca.pem         # CAs that vouch for their servers; default: those of the system

api:
  listen: 10.31.0.1:8100
  allow: [127.0.0.0/8, 10.31.0.0/16] # who may ask; default: loopback only
  tokens: access.yaml                # of the authorities that push status changes: `hutong province token add`
  # statusLists: https://status.example/v1/status-lists # where everybody reaches this route of the nodes; on all of them alike: docs/formats/status-list.md
  rate: {perSecond: 200, burst: 400} # by client address, IPv6 by /56; perSecond 0: no limit

keys:
  head: [keys/head.pem]              # shared by the cluster
  # subject: [keys/subject-1.pem]    # make subjects of identifiers; `hutong province subject-key add` makes them
  operator: keys/operator.pem        # signs for authorities that cannot; leave out to refuse such events
  # statusLists: keys/lists.pem      # signs the lists of api.statusLists, with SM2 or on P-256; default: the operator's
  passphraseFile: keys/passphrase    # mode 0600; else the environment's HUTONG_PASSPHRASE

log:
  level: info

# Keep this required setting last: a truncated file is then rejected.
# SM3 of the payload of the national list to start from: `hutong national sign` prints it.
nationalPin: "0000000000000000000000000000000000000000000000000000000000000000"

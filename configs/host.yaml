# A node of a province that hosts jurisdictions without nodes. It holds their head keys as well as its own. The national list names
# the host. Their trust lists are published here, and their status logs stay empty.
province: "440000"
node: guangdong-1
dataDir: data/guangdong-1

cluster:
  bootstrap: true
  members:
    - {id: guangdong-1, address: "10.44.0.1:7100"}
    - {id: guangdong-2, address: "10.44.0.2:7100"}
    - {id: guangdong-3, address: "10.44.0.3:7100"}
  tls: {certificate: keys/cluster.pem, key: keys/cluster-key.pem, ca: keys/cluster-ca.pem}

federation:
  identity: keys/peer.pem
  listen: 10.44.0.1:7200

api:
  listen: 10.44.0.1:8100
  allow: [10.44.0.0/16]

keys:
  head: [keys/head.pem, keys/hosted/at-head.pem, keys/hosted/mo-head.pem]
  secret: keys/secret-1.pem
  passphraseFile: /run/hutong/passphrase

# Keep this required setting last: a truncated file is then rejected.
nationalPin: "0000000000000000000000000000000000000000000000000000000000000000"

# A cluster of one node, to try things out. It tolerates no failure: use three nodes for a province.
province: "330000"
node: zhejiang-1
dataDir: data/zhejiang-1

cluster:
  bootstrap: true
  heartbeat: 300ms
  members:
    - {id: zhejiang-1, address: "127.0.0.1:7110"}

federation:
  identity: node-1/peer.pem
  listen: 127.0.0.1:7210
  exchange: 2s

api:
  listen: 127.0.0.1:8110
  tokens: access.yaml

keys:
  head: [keys/head.pem]
  secret: keys/secret-1.pem
  operator: keys/operator.pem

# Keep this required setting last: a truncated file is then rejected.
nationalPin: "0000000000000000000000000000000000000000000000000000000000000000"

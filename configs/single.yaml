# A cluster of one node, to try things out. It tolerates no failure: use three nodes for a province.
province: "330000"
node: zhejiang-1
cluster:
  members:
    - {id: zhejiang-1, address: "127.0.0.1:7100"}
nationalPin: "0000000000000000000000000000000000000000000000000000000000000000"

# A single-node cluster for trying out Hutong. It cannot tolerate any failure, so use three nodes in
# production.
province: "330000"
node: zhejiang-1
cluster:
  members:
    - {id: zhejiang-1, address: "127.0.0.1:7100"}
nationalPin: "0000000000000000000000000000000000000000000000000000000000000000"

# A trial federation on one machine: three provinces with three nodes each, and one mirror.
# deploy/compose/up.sh creates and installs the bundles, sets the variables below and starts the
# containers. In production, each node has its own machine.
#
# The nodes of a province share an isolated network for cluster traffic. Provinces exchange heads
# and lists over the network named "between", on which the host can also reach HTTPS on port 8100.
# No ports are published.
#
#   HUTONG_IMAGE   the image, built from deploy/Dockerfile
#   HUTONG_FOLDER  has a directory for each container, from `hutong province pack --container` and `hutong node install --dir --owner`
#   HUTONG_SECRETS a directory in memory, with the passphrases of the bundles
#   HUTONG_NET     first two bytes of the networks' addresses; the bundles must use the same prefix
#   HUTONG_USER    numeric user and group that own the files in HUTONG_FOLDER

x-node: &node
  image: ${HUTONG_IMAGE}
  command: [node, run, --config, /etc/hutong/node.yaml]
  user: ${HUTONG_USER}
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: on-failure
  stop_grace_period: 45s
  logging: {driver: json-file, options: {max-size: 10m, max-file: "3"}}
  healthcheck: # uses api.monitor, which always serves plain HTTP on the container's loopback interface
    test: [CMD, /hutong, status, --ready, --node, "http://127.0.0.1:8102"]
    interval: 10s
    timeout: 8s
    retries: 3
    start_period: 60s

services:
  shanghai-1:
    <<: *node
    volumes: ["${HUTONG_FOLDER}/shanghai-1:/etc/hutong:ro", "shanghai-1:/var/lib/hutong"]
    secrets: [{source: shanghai, target: /run/hutong/passphrase}]
    networks: {shanghai: {ipv4_address: "${HUTONG_NET}.31.11"}, between: {ipv4_address: "${HUTONG_NET}.0.11"}}
  shanghai-2:
    <<: *node
    volumes: ["${HUTONG_FOLDER}/shanghai-2:/etc/hutong:ro", "shanghai-2:/var/lib/hutong"]
    secrets: [{source: shanghai, target: /run/hutong/passphrase}]
    networks: {shanghai: {ipv4_address: "${HUTONG_NET}.31.12"}, between: {ipv4_address: "${HUTONG_NET}.0.12"}}
  shanghai-3:
    <<: *node
    volumes: ["${HUTONG_FOLDER}/shanghai-3:/etc/hutong:ro", "shanghai-3:/var/lib/hutong"]
    secrets: [{source: shanghai, target: /run/hutong/passphrase}]
    networks: {shanghai: {ipv4_address: "${HUTONG_NET}.31.13"}, between: {ipv4_address: "${HUTONG_NET}.0.13"}}

  zhejiang-1:
    <<: *node
    volumes: ["${HUTONG_FOLDER}/zhejiang-1:/etc/hutong:ro", "zhejiang-1:/var/lib/hutong"]
    secrets: [{source: zhejiang, target: /run/hutong/passphrase}]
    networks: {zhejiang: {ipv4_address: "${HUTONG_NET}.33.11"}, between: {ipv4_address: "${HUTONG_NET}.0.21"}}
  zhejiang-2:
    <<: *node
    volumes: ["${HUTONG_FOLDER}/zhejiang-2:/etc/hutong:ro", "zhejiang-2:/var/lib/hutong"]
    secrets: [{source: zhejiang, target: /run/hutong/passphrase}]
    networks: {zhejiang: {ipv4_address: "${HUTONG_NET}.33.12"}, between: {ipv4_address: "${HUTONG_NET}.0.22"}}
  zhejiang-3:
    <<: *node
    volumes: ["${HUTONG_FOLDER}/zhejiang-3:/etc/hutong:ro", "zhejiang-3:/var/lib/hutong"]
    secrets: [{source: zhejiang, target: /run/hutong/passphrase}]
    networks: {zhejiang: {ipv4_address: "${HUTONG_NET}.33.13"}, between: {ipv4_address: "${HUTONG_NET}.0.23"}}

  guangdong-1:
    <<: *node
    volumes: ["${HUTONG_FOLDER}/guangdong-1:/etc/hutong:ro", "guangdong-1:/var/lib/hutong"]
    secrets: [{source: guangdong, target: /run/hutong/passphrase}]
    networks: {guangdong: {ipv4_address: "${HUTONG_NET}.44.11"}, between: {ipv4_address: "${HUTONG_NET}.0.31"}}
  guangdong-2:
    <<: *node
    volumes: ["${HUTONG_FOLDER}/guangdong-2:/etc/hutong:ro", "guangdong-2:/var/lib/hutong"]
    secrets: [{source: guangdong, target: /run/hutong/passphrase}]
    networks: {guangdong: {ipv4_address: "${HUTONG_NET}.44.12"}, between: {ipv4_address: "${HUTONG_NET}.0.32"}}
  guangdong-3:
    <<: *node
    volumes: ["${HUTONG_FOLDER}/guangdong-3:/etc/hutong:ro", "guangdong-3:/var/lib/hutong"]
    secrets: [{source: guangdong, target: /run/hutong/passphrase}]
    networks: {guangdong: {ipv4_address: "${HUTONG_NET}.44.13"}, between: {ipv4_address: "${HUTONG_NET}.0.33"}}

  mirror: # a mirror of 浙江; see docs/operate/mirrors.md
    <<: *node
    volumes: ["${HUTONG_FOLDER}/mirror:/etc/hutong:ro", "mirror:/var/lib/hutong"]
    secrets: [{source: mirror, target: /run/hutong/passphrase}]
    networks: {between: {ipv4_address: "${HUTONG_NET}.0.41"}}
    mem_limit: 512m # for a trial; docs/operate/install.md has sizes for production

networks:
  between: {ipam: {config: [{subnet: "${HUTONG_NET}.0.0/24"}]}}
  shanghai: {internal: true, ipam: {config: [{subnet: "${HUTONG_NET}.31.0/24"}]}}
  zhejiang: {internal: true, ipam: {config: [{subnet: "${HUTONG_NET}.33.0/24"}]}}
  guangdong: {internal: true, ipam: {config: [{subnet: "${HUTONG_NET}.44.0/24"}]}}

volumes:
  shanghai-1:
  shanghai-2:
  shanghai-3:
  zhejiang-1:
  zhejiang-2:
  zhejiang-3:
  guangdong-1:
  guangdong-2:
  guangdong-3:
  mirror:

secrets:
  shanghai: {file: "${HUTONG_SECRETS}/shanghai"}
  zhejiang: {file: "${HUTONG_SECRETS}/zhejiang"}
  guangdong: {file: "${HUTONG_SECRETS}/guangdong"}
  mirror: {file: "${HUTONG_SECRETS}/mirror"}

# A federation of three provinces with three nodes each and a mirror, on one machine, to try things out: deploy/compose/up.sh makes
# the keys and configurations, sets the variables below and starts it. In production each node has its own machine.
#
# The nodes of a province share an isolated network for cluster traffic. All nodes share the network
# "between": there the provinces exchange heads and lists, and from there the machine itself reaches HTTP, on a
# loopback port that the engine chooses (docker port).
#
#   HUTONG_IMAGE   the image, built from deploy/Dockerfile
#   HUTONG_FOLDER  directory with a subdirectory for each node: node.yaml and the keys that it holds
#   HUTONG_SECRETS a directory in memory, with the nodes' passphrase of each province
#   HUTONG_NET     first two bytes of the networks' addresses; the configurations name the same
#   HUTONG_PIN     the digest of the national list, which the mirror trusts
#   HUTONG_USER    numeric user and group that own the files in HUTONG_FOLDER

x-confined: &confined
  image: ${HUTONG_IMAGE}
  user: ${HUTONG_USER}
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: on-failure
  stop_grace_period: 45s
  logging:
    driver: json-file
    options: {max-size: 10m, max-file: "3"}

x-node: &node
  <<: *confined
  command: [node, --config, /etc/hutong/node.yaml]

services:
  shanghai-1:
    <<: *node
    volumes: ["${HUTONG_FOLDER}/shanghai-1:/etc/hutong:ro", "shanghai-1:/var/lib/hutong"]
    secrets: [{source: shanghai, target: /run/hutong/passphrase}]
    ports: ["127.0.0.1::8100"]
    networks:
      shanghai: {ipv4_address: "${HUTONG_NET}.31.11"}
      between: {ipv4_address: "${HUTONG_NET}.0.11"}
    healthcheck:
      test: [CMD, /hutong, status, --ready, --node, "http://127.0.0.1:8102"]
      interval: 10s
      timeout: 8s
      retries: 3
      start_period: 60s

  shanghai-2:
    <<: *node
    volumes: ["${HUTONG_FOLDER}/shanghai-2:/etc/hutong:ro", "shanghai-2:/var/lib/hutong"]
    secrets: [{source: shanghai, target: /run/hutong/passphrase}]
    ports: ["127.0.0.1::8100"]
    networks:
      shanghai: {ipv4_address: "${HUTONG_NET}.31.12"}
      between: {ipv4_address: "${HUTONG_NET}.0.12"}
    healthcheck:
      test: [CMD, /hutong, status, --ready, --node, "http://127.0.0.1:8102"]
      interval: 10s
      timeout: 8s
      retries: 3
      start_period: 60s

  shanghai-3:
    <<: *node
    volumes: ["${HUTONG_FOLDER}/shanghai-3:/etc/hutong:ro", "shanghai-3:/var/lib/hutong"]
    secrets: [{source: shanghai, target: /run/hutong/passphrase}]
    ports: ["127.0.0.1::8100"]
    networks:
      shanghai: {ipv4_address: "${HUTONG_NET}.31.13"}
      between: {ipv4_address: "${HUTONG_NET}.0.13"}
    healthcheck:
      test: [CMD, /hutong, status, --ready, --node, "http://127.0.0.1:8102"]
      interval: 10s
      timeout: 8s
      retries: 3
      start_period: 60s

  zhejiang-1:
    <<: *node
    volumes: ["${HUTONG_FOLDER}/zhejiang-1:/etc/hutong:ro", "zhejiang-1:/var/lib/hutong"]
    secrets: [{source: zhejiang, target: /run/hutong/passphrase}]
    ports: ["127.0.0.1::8100"]
    networks:
      zhejiang: {ipv4_address: "${HUTONG_NET}.33.11"}
      between: {ipv4_address: "${HUTONG_NET}.0.21"}
    healthcheck:
      test: [CMD, /hutong, status, --ready, --node, "http://127.0.0.1:8102"]
      interval: 10s
      timeout: 8s
      retries: 3
      start_period: 60s

  zhejiang-2:
    <<: *node
    volumes: ["${HUTONG_FOLDER}/zhejiang-2:/etc/hutong:ro", "zhejiang-2:/var/lib/hutong"]
    secrets: [{source: zhejiang, target: /run/hutong/passphrase}]
    ports: ["127.0.0.1::8100"]
    networks:
      zhejiang: {ipv4_address: "${HUTONG_NET}.33.12"}
      between: {ipv4_address: "${HUTONG_NET}.0.22"}
    healthcheck:
      test: [CMD, /hutong, status, --ready, --node, "http://127.0.0.1:8102"]
      interval: 10s
      timeout: 8s
      retries: 3
      start_period: 60s

  zhejiang-3:
    <<: *node
    volumes: ["${HUTONG_FOLDER}/zhejiang-3:/etc/hutong:ro", "zhejiang-3:/var/lib/hutong"]
    secrets: [{source: zhejiang, target: /run/hutong/passphrase}]
    ports: ["127.0.0.1::8100"]
    networks:
      zhejiang: {ipv4_address: "${HUTONG_NET}.33.13"}
      between: {ipv4_address: "${HUTONG_NET}.0.23"}
    healthcheck:
      test: [CMD, /hutong, status, --ready, --node, "http://127.0.0.1:8102"]
      interval: 10s
      timeout: 8s
      retries: 3
      start_period: 60s

  guangdong-1:
    <<: *node
    volumes: ["${HUTONG_FOLDER}/guangdong-1:/etc/hutong:ro", "guangdong-1:/var/lib/hutong"]
    secrets: [{source: guangdong, target: /run/hutong/passphrase}]
    ports: ["127.0.0.1::8100"]
    networks:
      guangdong: {ipv4_address: "${HUTONG_NET}.44.11"}
      between: {ipv4_address: "${HUTONG_NET}.0.31"}
    healthcheck:
      test: [CMD, /hutong, status, --ready, --node, "http://127.0.0.1:8102"]
      interval: 10s
      timeout: 8s
      retries: 3
      start_period: 60s

  guangdong-2:
    <<: *node
    volumes: ["${HUTONG_FOLDER}/guangdong-2:/etc/hutong:ro", "guangdong-2:/var/lib/hutong"]
    secrets: [{source: guangdong, target: /run/hutong/passphrase}]
    ports: ["127.0.0.1::8100"]
    networks:
      guangdong: {ipv4_address: "${HUTONG_NET}.44.12"}
      between: {ipv4_address: "${HUTONG_NET}.0.32"}
    healthcheck:
      test: [CMD, /hutong, status, --ready, --node, "http://127.0.0.1:8102"]
      interval: 10s
      timeout: 8s
      retries: 3
      start_period: 60s

  guangdong-3:
    <<: *node
    volumes: ["${HUTONG_FOLDER}/guangdong-3:/etc/hutong:ro", "guangdong-3:/var/lib/hutong"]
    secrets: [{source: guangdong, target: /run/hutong/passphrase}]
    ports: ["127.0.0.1::8100"]
    networks:
      guangdong: {ipv4_address: "${HUTONG_NET}.44.13"}
      between: {ipv4_address: "${HUTONG_NET}.0.33"}
    healthcheck:
      test: [CMD, /hutong, status, --ready, --node, "http://127.0.0.1:8102"]
      interval: 10s
      timeout: 8s
      retries: 3
      start_period: 60s

  # A verifier for a city of 浙江. It has no keys and no files but its own data. See docs/operate/mirror.md.
  mirror:
    <<: *confined
    command:
      - mirror
      - --national=${HUTONG_PIN:-}
      - --province=330000
      - --upstream=http://${HUTONG_NET}.0.21:8100
      - --upstream=http://${HUTONG_NET}.0.22:8100
      - --upstream=http://${HUTONG_NET}.0.23:8100
      - --dir=/var/lib/hutong/mirror
      - --listen=0.0.0.0:8201
    mem_limit: 512m
    volumes: ["mirror:/var/lib/hutong"]
    ports: ["127.0.0.1::8201"]
    networks:
      between: {ipv4_address: "${HUTONG_NET}.0.41"}
    healthcheck:
      test: [CMD, /hutong, status, --ready, --node, "http://127.0.0.1:8201"]
      interval: 10s
      timeout: 8s
      retries: 3
      start_period: 60s

networks:
  between:
    ipam: {config: [{subnet: "${HUTONG_NET}.0.0/24"}]}
  shanghai:
    internal: true
    ipam: {config: [{subnet: "${HUTONG_NET}.31.0/24"}]}
  zhejiang:
    internal: true
    ipam: {config: [{subnet: "${HUTONG_NET}.33.0/24"}]}
  guangdong:
    internal: true
    ipam: {config: [{subnet: "${HUTONG_NET}.44.0/24"}]}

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

# Adds a PostgreSQL database for the usage records of 上海 (docs/reference/records.md). After
# `up.sh DIR`, run these commands in this directory:
#
#   set -a; . DIR/compose.env; HUTONG_POSTGRES_PASSWORD=$(od -An -N16 -tx4 /dev/urandom | tr -d ' '); set +a
#   echo 'records: {postgres: "postgres://hutong@postgres/records?sslmode=disable"}' >>DIR/shanghai/settings.yaml
#   DIR/image/hutong province publish --dir DIR/shanghai --passphrase-file $HUTONG_SECRETS/offline   # says that the nodes must restart
#   docker compose -p $HUTONG_PROJECT -f compose.yaml -f postgres.yaml up -d
#
# To remove it, run the last command with `down --volumes` in place of `up -d`, and then `up.sh down DIR`.
services:
  postgres:
    image: postgres:15
    restart: on-failure
    environment: {POSTGRES_USER: hutong, POSTGRES_DB: records, POSTGRES_PASSWORD: "${HUTONG_POSTGRES_PASSWORD:?}"}
    volumes: ["postgres:/var/lib/postgresql/data"]
    networks:
      shanghai: {ipv4_address: "${HUTONG_NET}.31.20"}

  shanghai-1: &client
    environment: {PGPASSWORD: "${HUTONG_POSTGRES_PASSWORD}"}
  shanghai-2: *client
  shanghai-3: *client

volumes:
  postgres:

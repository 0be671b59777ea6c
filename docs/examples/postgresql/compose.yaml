# PostgreSQL on three hosts, with Patroni and its etcd. See docs/guide/databases.md.
name: shop

x-member: &member
  image: ${PATRONI_IMAGE:-} # If it is empty, the Dockerfile is built.
  build: .
  user: postgres
  init: true
  command: [sh, /start.sh]

services:
  db:
    <<: *member
    x-troupe:
      members: 3
      primary: curl -fs --max-time 9 --output /dev/null localhost:8008/primary
    volumes: ["db:/data", "./db.sh:/start.sh:ro"]
    networks: [default, patroni]
    secrets: [password]
    environment: {PGHOST: /tmp, PATRONICTL_CONFIG_FILE: /tmp/patroni.yaml}
    depends_on: {etcd: {condition: service_healthy}}
    stop_grace_period: 2m
    healthcheck:
      # A standby is healthy while it receives the primary's log, and is less than 16 MB behind.
      test: >-
        psql --no-align --tuples-only --command="SELECT NOT pg_is_in_recovery() OR EXISTS (SELECT FROM pg_stat_wal_receiver
        WHERE status = 'streaming' AND latest_end_lsn - pg_last_wal_replay_lsn() < 16e6)" | grep -x t
      interval: 5s
      timeout: 10s

  etcd:
    <<: *member
    # Patroni caches addresses. Those of members change, but that of the common name doesn't.
    x-troupe: {members: 3, memberPolicy: {commonName: true}}
    volumes: ["etcd:/data", "./etcd.sh:/start.sh:ro"]
    networks: [patroni] # etcd has no password, so clients of the database must not reach it.
    # During a graceful stop, etcd can return an error that Patroni doesn't retry, so the primary steps down. It retries a closed connection.
    stop_signal: SIGKILL
    healthcheck:
      test: [CMD, etcdctl, endpoint, health]
      interval: 5s
      timeout: 10s

networks: {patroni: {}}
volumes: {db: {}, etcd: {}}
secrets: {password: {file: password.txt}}

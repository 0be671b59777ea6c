# Starts one member of PostgreSQL under Patroni.
set -eu
umask 077
self=$(uname -n)

cat > /tmp/patroni.yaml <<END
scope: db
name: $self
etcd3: {hosts: "etcd:2379", use_proxies: true}
restapi:
  listen: 0.0.0.0:8008
  connect_address: $self:8008
  authentication:
    username: patroni
    password: &password |-
      $(cat /run/secrets/password)
postgresql:
  listen: 0.0.0.0:5432
  connect_address: $self:5432
  data_dir: /data/postgresql
  pgpass: /tmp/pgpass
  use_unix_socket: true
  authentication:
    superuser: {username: postgres, password: *password}
    replication: {username: replicator, password: *password}
  pg_hba:
    - local all all trust
    - host all all all scram-sha-256
    - host replication replicator all scram-sha-256
  parameters:
    unix_socket_directories: /tmp
    shared_buffers: 128MB
END

# Without this section, Patroni never creates a database. Afterwards, "patronictl edit-config" changes the settings in "dcs".
add_bootstrap() {
	cat >> /tmp/patroni.yaml <<END
bootstrap:
  initdb: [data-checksums, encoding: UTF8, locale: C.UTF-8]
  dcs:
    synchronous_mode: true
    synchronous_mode_strict: true
    ttl: 20
    loop_wait: 2
    retry_timeout: 9
    postgresql: {use_pg_rewind: true, parameters: {wal_keep_size: 1GB}}
END
}

case $TROUPE_MEMBER_STATE in
new)
	add_bootstrap
	;;
restored)
	if [ -e /data/PG_VERSION ]; then # The files are those of a single instance. This file moves last, in case of a crash.
		mkdir -p /data/postgresql
		for file in /data/*; do
			case $file in /data/postgresql | /data/PG_VERSION) ;; *) mv "$file" /data/postgresql ;; esac
		done
		mv /data/PG_VERSION /data/postgresql
	fi
	if [ -e /data/postgresql/PG_VERSION ]; then # Patroni uses these settings if the files have none.
		add_bootstrap
	fi
	# Patroni promotes only the members that etcd lists as synchronous, and these may now be empty.
	until etcdctl --endpoints=etcd:2379 del --prefix /service/db/; do sleep 1; done
	;;
join)
	# Patroni doesn't repeat an interrupted copy. Its first file is backup_label, and its last one pg_control.
	if [ -e /data/postgresql/backup_label ] && [ ! -e /data/postgresql/global/pg_control ]; then
		rm -r /data/postgresql
	fi
	;;
esac
exec patroni /tmp/patroni.yaml

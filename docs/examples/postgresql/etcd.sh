# Starts one member of etcd.
set -eu
self=$(uname -n)
members=$(echo "$TROUPE_MEMBERS" | tr , '\n')
others=$(echo "$members" | grep -vx "$self" | sed 's/$/:2379/' | paste -sd,)

# register replaces this member's entry in the running cluster, and sets members to the names in that cluster.
register() {
	list=$(etcdctl --endpoints="$others" member list) || return
	former=$(echo "$list" | grep ", started, $self," | cut -d, -f1)
	if [ -n "$former" ]; then
		etcdctl --endpoints="$others" member remove "$former" || return
	fi
	if ! echo "$list" | grep -q ", unstarted, , http://$self:2380,"; then
		etcdctl --endpoints="$others" member add "$self" --peer-urls="http://$self:2380" || return
	fi
	members=$({ echo "$self"; echo "$list" | sed 's|.*http://\(.*\):2380,.*|\1|'; } | sort -u)
}

case $TROUPE_MEMBER_STATE in
restored)
	# The saved keys name a former primary, and Patroni writes all keys again. This member therefore begins an empty cluster, unless
	# another one has already joined it. With --force-new-cluster, its keys could differ from those of the joining members.
	if ! etcdctl --endpoints="$others" member list; then
		rm -rf /data/etcd
		members=$self
	fi
	;;
join)
	if [ ! -d /data/etcd/member/wal ]; then
		until register; do sleep 1; done
	fi
	set -- --initial-cluster-state=existing
	;;
esac
exec etcd "$@" --name="$self" --data-dir=/data/etcd \
	--initial-cluster="$(echo "$members" | sed 's|.*|&=http://&:2380|' | paste -sd,)" \
	--listen-peer-urls=http://0.0.0.0:2380 --initial-advertise-peer-urls="http://$self:2380" \
	--listen-client-urls=http://0.0.0.0:2379 --advertise-client-urls="http://$self:2379" \
	--pre-vote --heartbeat-interval=200 --election-timeout=2000 --auto-compaction-retention=1h

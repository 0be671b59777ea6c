# Starts Slurm as the first process of new namespaces, in the folder with slurm.conf. The arguments are the folder with the
# unpacked packages and the names of the nodes. All daemons and jobs end when the standard input is closed.
set -eu
packages=$1
shift

# await COMMAND... repeats a command until it succeeds.
await() {
	until "$@" > await.log 2>&1; do sleep 0.05; done
}
listens() { ss -Hltn "sport = $1" | grep .; }
idle() { test "$(sinfo --noheader --states=idle --format=%D,%t)" = "$1,idle"; }

start() {
	mungekey --keyfile="$PWD/munge.key"
	munged --force --num-threads=10 --key-file="$PWD/munge.key" --log-file="$PWD/munged.log" --seed-file="$PWD/munge.seed"
	if [ -f slurmdbd.conf ]; then
		mkdir -p /run/database/mysql
		database='mariadbd --no-defaults --user=root --datadir=/run/database --tmpdir=/run --socket=/run/database/socket --innodb-log-file-size=16M'
		echo 'use mysql;' | cat - /usr/share/mysql/mysql_system_tables.sql | $database --bootstrap > mariadbd.log 2>&1
		$database --skip-grant-tables > mariadbd.log 2>&1 &
		await grep 'ready for connections' mariadbd.log
		slurmdbd -D > slurmdbd.log 2>&1 &
		await listens 6819
		sacctmgr --immediate add cluster troupe > sacctmgr.log
	fi
	/run/slurmctld -D > slurmctld.log 2>&1 &
	await listens 6817
	for node; do
		/run/slurmd -D -N "$node" -d /run/slurmstepd > "$node.log" 2>&1 &
	done
	await idle $#
	echo ready
}

mount --make-rprivate /
mount -t proc proc /proc
mount -t tmpfs -o mode=755 tmpfs /run
mkdir /run/munge
for part in bin sbin lib share; do
	mount -t overlay -o "lowerdir=$packages/usr/$part:/usr/$part" overlay "/usr/$part"
done
for daemon in slurmctld slurmd slurmstepd; do # They depend on their names.
	ln -s "/usr/sbin/$daemon-wlm" "/run/$daemon"
done
for device in $(sed -n 's/.*File=//p' gres.conf 2> /dev/null); do
	mknod "$device" c 1 3
done
hostname localhost
ip link set lo up
ip address add 127.0.0.2/8 dev lo # Slurm resolves no names on a host that has only 127.0.0.1.

start "$@" &
exec > /dev/null
cat

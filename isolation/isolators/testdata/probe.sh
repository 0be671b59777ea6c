# Prints what a program can observe in its container, as lines "KEY = VALUE". Then it waits for a signal.
# Values that differ between any two containers, such as addresses, are replaced.
say() { key=$1; shift; echo "$key =" $*; }
try() { key=$1; shift; if ("$@") >/dev/null 2>&1; then say "$key" yes; else say "$key" no; fi; }
write() { : >>"$1"; }
name=$(hostname)
set -f

say arguments "$0" "$@"
say user "$(id -u) $(id -g) $(id -G | tr ' ' '\n' | sort -n)"
say directory "$(pwd)"
say umask "$(umask)"
grep -E '^(Cap|NoNewPrivs|Seccomp:|SigBlk)' /proc/self/status | while read -r key value; do say "status ${key%:}" "$value"; done
say "ignored signals" "$(sh -c 'exec grep SigIgn /proc/self/status')"
sed 1d /proc/self/limits | while read -r line; do say "limit $(echo "$line" | cut -c5-25 | xargs)" "$(echo "$line" | cut -c27-)"; done
say oom_score_adj "$(cat /proc/self/oom_score_adj)"
try "system call unshare" unshare -U true
try "system call mount" mount -t tmpfs none /srv/mount
try "system call chroot" chroot / true
try "system call mknod" mknod /tmp/zero c 1 5

try "IPC namespace of the host" test "$(readlink /proc/self/ns/ipc)" = "$HOST_IPC"
try "process 1 is the program" test $$ = 1
set -- $(grep -h '^CapPrm' /proc/1/status /proc/$$/status)
say "capabilities of process 1 beyond the program's" $((0x$2 & ~0x$4))
try "root directory of the host through process 1" test -e /proc/1/root/usr
[ $$ = 1 ] && say "session of process 1" "$(cut -d' ' -f6 /proc/1/stat)"

tr '\0' '\n' </proc/$$/environ | while IFS== read -r key value; do say "env $key" "$(echo "$value" | sed "s/^$name\$/NAME/")"; done
say stdin "$(readlink /proc/$$/fd/0)"
say "kind of stdout" "$(stat -L -c %F /proc/$$/fd/1)"
echo "reopened stdout = yes" >/dev/stdout
try "reopened stderr" write /proc/$$/fd/2

# Later mounts cover earlier ones.
awk '{ kind = $0; sub(/.* - /, "", kind); sub(/ .*/, "", kind); flags = ""
	if ($5 ~ /^\/(etc|mnt|data)/ || $5 ~ /^\/proc\/(bus|fs|irq|sys)/ || $5 == "/") kind = ""
	n = split($6, all, ","); for (i = 1; i <= n; i++) if (all[i] ~ /^(ro|rw|nosuid|noexec)$/ && (kind != "" || i == 1)) flags = flags " " all[i]
	if (kind ~ /^(dev)?tmpfs$/ && $5 ~ /^\/(proc|sys\/[^f]|sys\/firmware)/) { kind = "hidden"; flags = "" }
	mounts[$5] = kind flags }
	END { for (path in mounts) print "mount " path " = " mounts[path] }' /proc/self/mountinfo | while read -r _ path rest; do
	case $path in /dev/*) [ -c "$path" ] && continue ;; esac # Devices are compared below.
	echo "mount $path" $rest
done
for path in $(find /dev -maxdepth 1 -mindepth 1) /dev/pts/ptmx; do say "file $path" "$(stat -c '%F %a %u %t:%T' "$path") $(readlink "$path")"; done
for path in / /tmp /srv /run /scratch /mnt/created /etc/hosts /etc/hostname /etc/resolv.conf; do say "mode $path" "$(stat -c '%a %u' $path 2>&1)"; done
for path in /dev/shm /scratch; do say "size $path" "$(stat -f -c '%b %S' $path 2>&1)"; done
for path in /new /tmp/new /volume/new /scratch/new /dev/shm/new /dev/mqueue/new /etc/hosts /etc/hostname /etc/resolv.conf /proc/sys/kernel/shmmni; do
	try "write $path" write $path
done
try "read /dev/extra" sh -c ': </dev/extra'
try "write /dev/extra" sh -c 'test -c /dev/extra && : >>/dev/extra'

for path in net/ipv4/ping_group_range net/ipv4/ip_unprivileged_port_start net/core/somaxconn kernel/shmmni; do say "sysctl $path" "$(cat /proc/sys/$path)"; done
first() { cat "$@" 2>/dev/null | head -1; }
say "cgroup memory" "$(first /sys/fs/cgroup/memory.max /sys/fs/cgroup/memory/memory.limit_in_bytes)"
say "cgroup cpu" "$(first /sys/fs/cgroup/cpu.max /sys/fs/cgroup/cpu/cpu.cfs_quota_us)"
say "cgroup pids" "$(first /sys/fs/cgroup/pids.max /sys/fs/cgroup/pids/pids.max)"
say "other cgroups" "$(find /sys/fs/cgroup -name memory.stat -o -name pids.max | wc -l)"

case $name in "$HOST_NAME") say hostname "of the host" ;; *.example) say hostname "$name" ;; *) say hostname generated ;; esac
say domainname "$(cat /proc/sys/kernel/domainname)"
try "/etc/hosts has the full name" grep -qw "$name.lan" /etc/hosts
say "has the given OOM score" "$(grep -c 321 /proc/self/oom_score_adj)"
try "/etc/hostname has the name" test "$(cat /etc/hostname)" = "$name"
try "/etc/hosts has the name" grep -qw "$name" /etc/hosts
for host in localhost ip6-localhost db.example; do say "address of $host" "$(grep -E "\s$host(\s|$)" /etc/hosts | awk '{print $1}' | sort -u)"; done
origin=
[ -e /sys/class/net/eth0 ] && ! grep -q 192.0.2.53 /etc/resolv.conf && origin="bridge "
for key in nameserver search options; do say "${origin}resolv.conf $key" "$(sed -n "s/^$key //p" /etc/resolv.conf)"; done
try "interface eth0" test -e /sys/class/net/eth0

# The signal must reach only the program, which stops its children itself.
sh -c 'trap "echo child got a signal = yes; exit" QUIT USR1 TERM; : >/dev/shm/waiting; while :; do sleep 0.1; done' &
until [ -e /dev/shm/waiting ]; do sleep 0.02; done
for signal in QUIT USR1 TERM; do trap "say 'stop signal' $signal; sleep 0.3; kill -9 $!; exit 7" $signal; done
say ready yes
wait

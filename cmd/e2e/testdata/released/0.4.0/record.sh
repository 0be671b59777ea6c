#!/bin/bash
# Usage: record.sh TROUPE
# Runs a small cluster with the program TROUPE of version 0.4.0, and writes its files to cluster.tar.gz. Needs root, a static busybox,
# restic, curl and jq. The cluster runs in namespaces of its own, with its files in /srv. Its passwords and keys protect nothing else.
set -euo pipefail
[ $$ = 1 ] || exec unshare --net --uts --pid --fork --kill-child --mount-proc bash "$0" "$(realpath "$1")"
program=$1 archive=$(realpath "$(dirname "$0")")/cluster.tar.gz
ip link set lo up
hostname localhost
mount -t tmpfs -o mode=755 none /srv
mount -t tmpfs none /run
mkdir /run/work
cd /run/work
# With another boot ID, a later agent doesn't look for the recorded processes.
echo 00000000-0000-4000-8000-000000000000 >boot_id
mount --bind boot_id /proc/sys/kernel/random/boot_id
trap 'tail -n 5 /run/work/*.log' ERR

masters=127.0.0.1:5050,127.0.0.1:5060,127.0.0.1:5070
export HOME=/run/work MESOS_MASTER=$masters MESOS_CREDENTIAL=/srv/ops.credential
troupe() { echo "+ troupe $*" >&2; "$program" "$@"; }
await() { for _ in $(seq 120); do "$@" >/dev/null 2>&1 && return; sleep 1; done; "$@"; }
get() { curl -fsSL --location-trusted -u ops:secret "http://127.0.0.1:$1"; }

# The daemons. Tests start them with the same files.
(
	umask 077
	for name in ops service ann; do echo "$name secret" | tee /srv/$name.credential; done >/srv/credentials
	head -c 32 /dev/urandom | base64 >/srv/masters.key
)
configure() { { printf 'ip: 127.0.0.1\nhostname: 127.0.0.1\nport: %s\n' "$2"; cat; } >"/srv/$1.yaml"; }
for n in 1 2 3; do
	configure master-$n $((5040 + 10 * n)) <<-END
		masters: $masters
		work_dir: /srv/master-$n
		credentials: /srv/credentials
		credential: /srv/service.credential
		service_principals: service
		secrets_key: /srv/masters.key
		authenticate_agents: true
		authenticate_frameworks: true
		authenticate_http_frameworks: true
		authenticate_http_readonly: true
		authenticate_http_readwrite: true
		allocation_interval: 50ms
		network_range: auto
	END
done
configure agent 5051 <<-END
	master: $masters
	work_dir: /srv/agent
	runtime_dir: /run/agent
	credential: /srv/service.credential
	http_authenticators: master
	resources: cpus:8;mem:8192;disk:1024;ports:[31000-31100]
	isolation: filesystem/linux,docker/runtime,namespaces/pid,network/cni,volume/secret
	image_providers: docker
	docker_store_dir: /srv/agent/images
	registration_backoff_factor: 10ms
END
service="master: $masters
credential: /srv/service.credential
http_master_credentials: true"
configure marathon 8080 <<<"$service"$'\npin_images: true\nacme_directory: ""'
configure chronos 4400 <<<"$service"
configure batch-queue 4500 <<<"$service"
for name in master-1 master-2 master-3 agent marathon chronos batch-queue; do
	env -i PATH="$PATH" "$program" "${name%-[123]}" --config=/srv/$name.yaml >$name.log 2>&1 &
	daemons+=($!)
done
for list in app job batch; do await troupe $list list; done

# The image has only links. Its containers mount the host's busybox, so that the archive stays small.
mkdir -p root/bin
for name in sh sleep cat true; do ln -s busybox root/bin/$name; done
tar -cf layer.tar -C root bin
jq -n --arg id "sha256:$(sha256sum <layer.tar | cut -c-64)" \
	'{architecture: "amd64", os: "linux", config: {Env: ["PATH=/bin"]}, rootfs: {type: "layers", diff_ids: [$id]}}' >config.json
echo '[{"Config": "config.json", "RepoTags": ["tools:1"], "Layers": ["layer.tar"]}]' >manifest.json
tar -cf image.tar manifest.json config.json layer.tar
troupe image push tools:1 --from=image.tar

# Permissions and secrets.
troupe access grant ann viewer /shop
(umask 077; for name in ci revoked; do troupe token create $name --deployer=/shop >/srv/$name.credential; done)
troupe token revoke revoked
for value in former current; do echo "$value password" | troupe secret set blog/db; done

# A Compose project with three revisions. Its services share a file, which the second revision keeps and the third one changes.
for revision in 1:first 2:first 3:second; do
	{ echo "${revision#*:} site"; seq -f 'location /page%g { return 200 "größe"; }' 100; } >site.conf
	echo "key ${revision%:*}" >key
	cat >compose.yaml <<-END
		name: shop
		x-base: &base {image: "troupe.internal/tools:1", stop_signal: SIGKILL, environment: [BUILD=${revision%:*}], secrets: [key],
		  volumes: ["/bin/busybox:/bin/busybox:ro", "./site.conf:/etc/site.conf:ro"]}
		x-service: &service {<<: *base, command: sleep 100000, healthcheck: {test: "true", start_period: 10m, start_interval: 1s, interval: 10m}}
		services: {web: *service, worker: *service, report: {<<: *base, command: "true", x-troupe: {schedule: "0 0 29 2 *"}}}
		secrets: {key: {file: ./key}}
	END
	troupe apply --yes compose.yaml
done

# Apps and a pod with three versions each, and a file that changes in each version.
small='cpus: 0.1, mem: 32, portDefinitions: [], healthChecks: [{protocol: COMMAND, command: {value: "true"}, delaySeconds: 0, intervalSeconds: 5}]'
for version in 1 2 3; do
	for name in web pair deleted purged; do echo "$name file $version" >$name.conf; done
	cat >apps.yaml <<-END
		- {id: /blog/web, cmd: exec sleep 100000, $small, env: {BUILD: "$version"}, container: {volumes: [{containerPath: app.conf, file: ./web.conf}]}}
		- id: /blog/pair
		  environment: {BUILD: "$version"}
		  volumes: [{name: conf, file: ./pair.conf}]
		  containers:
		    - {name: a, exec: {command: {shell: exec sleep 100000}}, resources: {cpus: 0.1, mem: 32}, volumeMounts: [{name: conf, mountPath: app.conf}]}
		    - {name: b, exec: {command: {shell: exec sleep 100000}}, resources: {cpus: 0.1, mem: 32}}
	END
	for name in deleted purged; do
		echo "- {id: /$name/app, cmd: 'true', instances: 0, env: {PASSWORD: $name-password-$version}," \
			"container: {volumes: [{containerPath: app.conf, file: ./$name.conf}]}}"
	done >>apps.yaml
	troupe apply --yes apps.yaml
done
troupe app scale blog/web 2
troupe app run deleted/other --instances=0 --command=true # Only a group that exists has versions.
troupe app delete --yes deleted/app
troupe app delete --yes --purge --group purged

# A named volume with data, and an app that reads a secret.
cat >db.yaml <<-END
	{id: /blog/db, cmd: "test -e data/rows || echo first row >data/rows; exec sleep 100000", $small,
	  secrets: {password: {source: blog/db}}, env: {PASSWORD: {secret: password}},
	  container: {volumes: [{containerPath: data, persistent: {name: data, size: 8}}]}}
END
troupe apply --yes db.yaml
await bash -c "'$program' volume list -o json | grep '\"lastUsedAt\": \"2'"

# A job that has run, a batch job that has succeeded, and one that waits for resources.
troupe job add nightly --schedule='0 0 29 2 *' --command='echo done'
troupe job run nightly
has_run() { get 4400/v1/scheduler/jobs | jq -e 'any(.successCount == 1)'; }
await has_run
troupe batch submit --name=finished --array=1-2 --cpus=0.1 --mem=32MB --wait -- true
troupe batch submit --name=waiting --cpus=8 --mem=32MB -- true

troupe snapshot setup --kit=/srv/recovery.kit --to=/srv/repository
troupe backup /srv/cluster.backup
troupe secret export-key /srv/data.key

# The same state as a single host stores it: in the work directory of each daemon.
mkdir /srv/single
troupe restore /srv/cluster.backup --work_dir=/srv/single/master-1
for name in marathon chronos batch-queue; do troupe move ${name/batch-queue/troupe-batch} --from=/srv/cluster.backup --to=/srv/single/$name; done

# What the release responds about the history, by port and path.
record() { echo "+ GET $1" >&2; get "$1" | jq --arg path "$1" '{($path): .}'; }
{
	for app in shop/web shop/worker blog/web blog/db; do
		record 8080/v2/apps/$app/versions
		for version in $(get 8080/v2/apps/$app/versions | jq -r '.versions[]'); do record "8080/v2/apps/$app/versions/$version"; done
	done
	record 8080/v2/pods/blog/pair::versions
	for version in $(get 8080/v2/pods/blog/pair::versions | jq -r '.[]'); do record "8080/v2/pods/blog/pair::versions/$version"; done
	record 8080/v2/groups/deleted/versions
	for version in $(get 8080/v2/groups/deleted/versions | jq -r '.[]'); do record "8080/v2/groups/deleted/versions/$version"; done
	record 8080/v2/revisions/shop
} | jq -s add >/srv/responses.json

# A power cut.
kill -KILL "${daemons[@]}"
wait "${daemons[@]}" 2>/dev/null || true
findmnt -rno TARGET -R /srv | tail -n +2 | sort -r | xargs -r umount -l
tar -czf "$archive" --sparse --sort=name --numeric-owner -C /srv .

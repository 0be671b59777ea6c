#!/bin/bash
# Usage: record.sh RELEASE TROUPE
# Runs a small cluster with the program TROUPE of a release, and writes its files to RELEASE.tar.xz. Needs root, a static busybox,
# restic, xz, curl and jq. The cluster runs in namespaces of its own, with its files in /srv. Its passwords and keys protect nothing else.
set -euo pipefail
[ $$ = 1 ] || exec unshare --net --uts --pid --fork --kill-child --mount-proc bash "$0" "$1" "$(realpath "$2")"
release=$1 program=$2 archive=$(realpath "$(dirname "$0")")/$1.tar.xz

# since succeeds if the release is the given one or a later one. The builds before 0.1.0 are named after their commits.
releases=" b10245a e4025927 9d8de443 0.1.0 0.2.0 0.3.0 0.4.0 0.5.0 "
since() { [[ $releases == *" $1 "* && " $1 ${releases#* "$1" }" == *" $release "* ]]; }
since b10245a || { echo "unknown release; choose one of:$releases" >&2; exit 2; }

ip link set lo up
hostname localhost
mount -t tmpfs -o mode=755 none /srv
mount -t tmpfs none /run
mount -t tmpfs none /var/lib
mkdir /run/work
cd /run/work
# With another boot ID, a later agent doesn't look for the recorded processes.
echo 00000000-0000-4000-8000-000000000000 >boot_id
mount --bind boot_id /proc/sys/kernel/random/boot_id
trap 'tail -n 5 /run/work/*.log' ERR

masters=127.0.0.1:5050 names=(master-1 agent marathon)
if since e4025927; then masters+=,127.0.0.1:5060,127.0.0.1:5070 names+=(master-2 master-3 chronos); fi
if since 0.2.0; then names+=(batch-queue); fi
export HOME=/run/work MESOS_MASTER=$masters MESOS_CREDENTIAL=/srv/ops.credential
since 9d8de443 || export CHRONOS_URL=127.0.0.1:4400
troupe() { echo "+ troupe $*" >&2; "$program" "$@"; }
await() { for ((end = SECONDS + 180; SECONDS < end; )); do "$@" >/dev/null 2>&1 && return; sleep 1; done; "$@"; }
get() { curl -sS --fail-with-body --location-trusted -u ops:secret "http://127.0.0.1:$1" "${@:2}"; }
# from prints a text if the release is the given one or a later one, and otherwise the optional second text.
from() { if since "$1"; then echo "$2"; else echo "${3-}"; fi; }

# The daemons. Tests start them with the same files.
(
	umask 077
	for name in ops service ann; do echo "$name secret" | tee /srv/$name.credential; done >/srv/credentials
	printf secret >/srv/service.secret
	head -c 32 /dev/urandom | base64 >/srv/masters.key
)
configure() {
	[[ " ${names[*]} " == *" $1 "* ]] || return 0
	{ printf 'ip: 127.0.0.1\nhostname: 127.0.0.1\nport: %s\n' "$2"; grep .; } >"/srv/$1.yaml"
}
for n in 1 2 3; do
	configure master-$n $((5040 + 10 * n)) <<-END
		$(from e4025927 "masters: $masters")
		work_dir: $(from e4025927 /srv /srv/single)/master-$n
		credentials: /srv/credentials
		$(from e4025927 'credential: /srv/service.credential')
		$(from 9d8de443 'service_principals: service')
		$(from 0.5.0 'admins: ops,service')
		authenticate_agents: true
		authenticate_frameworks: true
		authenticate_http_frameworks: true
		authenticate_http_readonly: true
		authenticate_http_readwrite: true
		allocation_interval: 50ms
		$(from 0.1.0 $'secrets_key: /srv/masters.key\nnetwork_range: auto')
	END
done
configure agent 5051 <<-END
	master: $masters
	work_dir: /srv/agent
	runtime_dir: /run/agent
	credential: /srv/service.credential
	$(from 0.1.0 'http_authenticators: master')
	resources: cpus:8;mem:8192;disk:1024;ports:[31000-31100]
	isolation: filesystem/linux,docker/runtime,namespaces/pid,network/cni,volume/secret
	image_providers: docker
	docker_store_dir: /srv/agent/images
	$(from 0.2.0 '' 'docker_registry: /srv/images')
	registration_backoff_factor: 10ms
END
service="master: $masters
$(from 0.1.0 'credential: /srv/service.credential' $'mesos_authentication_principal: service\nmesos_authentication_secret_file: /srv/service.secret')
$(from 0.1.0 'http_master_credentials: true')"
configure marathon 8080 <<-END
	$service
	$(from e4025927 '' 'work_dir: /srv/single/marathon')
	$(from 0.1.0 'acme_directory: ""' 'mesos_role: prod')
	$(from 0.2.0 'pin_images: true')
END
configure chronos 4400 <<<"$service"
configure batch-queue 4500 <<<"$service"
for name in "${names[@]}"; do
	env -i PATH="$PATH" "$program" "${name%-[123]}" --config="/srv/$name.yaml" >"$name.log" 2>&1 &
	daemons+=($!)
done
for list in app $(from e4025927 job) $(from 0.2.0 batch); do await troupe "$list" list; done
has_agent() { troupe agents | grep ' active '; }
await has_agent

# The image has only links. Its containers mount the host's busybox, so that the archive stays small.
mkdir -p root/bin
for name in sh sleep cat true; do ln -s busybox root/bin/$name; done
tar -cf layer.tar -C root bin
jq -n --arg id "sha256:$(sha256sum <layer.tar | cut -c-64)" \
	'{architecture: "amd64", os: "linux", config: {Env: ["PATH=/bin"]}, rootfs: {type: "layers", diff_ids: [$id]}}' >config.json
echo '[{"Config": "config.json", "RepoTags": ["tools:1"], "Layers": ["layer.tar"]}]' >manifest.json
tar -cf image.tar manifest.json config.json layer.tar
if since 0.2.0; then troupe image push tools:1 --from=image.tar; else install -D image.tar /srv/images/tools:1.tar; fi
image=$(from 0.2.0 troupe.internal/)tools:1

# Roles, permissions and secrets.
troupe quota set eng --limit='cpus:3'
troupe weights set eng=2.5
if since 0.1.0; then
	troupe access grant ann viewer /shop
	(umask 077; for name in ci revoked; do troupe token create $name --deployer=/shop >/srv/$name.credential; done)
	troupe token revoke revoked
	for value in former current; do echo "$value password" | troupe secret set blog/db; done
fi

# A Compose project with three revisions. Its services share a file, which the second revision keeps and the third one changes.
for revision in $(from 0.3.0 '1:first 2:first 3:second'); do
	{ echo "${revision#*:} site"; seq -f 'location /page%g { return 200 "größe"; }' 100; } >site.conf
	echo "key ${revision%:*}" >key
	cat >compose.yaml <<-END
		name: shop
		x-base: &base {image: "$image", stop_signal: SIGKILL, environment: [BUILD=${revision%:*}], secrets: [key],
		  volumes: ["/bin/busybox:/bin/busybox:ro", "./site.conf:/etc/site.conf:ro"]}
		x-service: &service {<<: *base, command: sleep 100000, healthcheck: {test: "true", start_period: 10m, start_interval: 1s, interval: 10m}}
		services: {web: *service, worker: *service, report: {<<: *base, command: "true", x-troupe: {schedule: "0 0 29 2 *"}}}
		secrets: {key: {file: ./key}}
	END
	troupe apply --yes compose.yaml
done

# A Compose file with a volume. Its app has the release's rules of conversion. Tests apply the file again.
if since 9d8de443; then
	cat >/srv/wiki.yaml <<-END
		services:
		  db:
		    image: $image
		    command: [sh, -c, "trap exit TERM; sleep 100000 & wait"]
		    environment: {BUILD: "\${BUILD}"}
		    volumes: ["/bin/busybox:/bin/busybox:ro", "data:/data"]
		    mem_limit: 64m
		volumes: {data: {}}
	END
	BUILD=1 troupe apply --compose=/srv/wiki.yaml --group=/wiki --volume-size=16
	await troupe exec wiki/db -- sh -c 'echo first page >/data/rows'
fi

# deploy applies a list of apps and pods.
deploy() {
	if since 9d8de443; then
		cat >apps.json
		troupe apply apps.json
		return
	fi
	jq -c '.[]' | while read -r definition; do
		list=8080/v2/$(jq -r 'if .containers then "pods" else "apps" end' <<<"$definition")
		get "$list$(jq -r .id <<<"$definition")" -X PUT --json "$definition" || get "$list" --json "$definition"
	done
	is_deployed() { get 8080/v2/deployments | jq -e '. == []'; }
	await is_deployed
}

# Apps and a pod with three versions each, and a file that changes in each version.
small='"cpus": 0.1, "mem": 32, "portDefinitions": [], "cmd": "exec sleep 100000",
	"healthChecks": [{"protocol": "COMMAND", "command": {"value": "true"}, "delaySeconds": 0, "intervalSeconds": 5}]'
container='"exec": {"command": {"shell": "exec sleep 100000"}}, "resources": {"cpus": 0.1, "mem": 32}'
with_file() { from 0.1.0 ', "container": {"volumes": [{"containerPath": "app.conf", "file": "./'"$1"'.conf"}]}'; }
for version in 1 2 3; do
	for name in web pair deleted purged; do echo "$name file $version" >$name.conf; done
	deploy <<-END
		[{"id": "/blog/web", $small, "env": {"BUILD": "$version"} $(with_file web)},
		 {"id": "/blog/pair", "environment": {"BUILD": "$version"}, $(from 0.1.0 '"volumes": [{"name": "conf", "file": "./pair.conf"}],')
		  "containers": [{"name": "a", $container $(from 0.1.0 ', "volumeMounts": [{"name": "conf", "mountPath": "app.conf"}]')},
		    {"name": "b", $container}]},
		 {"id": "/deleted/app", "cmd": "true", "instances": 0, "env": {"PASSWORD": "deleted-password-$version"} $(with_file deleted)},
		 {"id": "/purged/app", "cmd": "true", "instances": 0, "env": {"PASSWORD": "purged-password-$version"} $(with_file purged)}]
	END
done
troupe app scale blog/web 2
troupe app run deleted/other --instances=0 --command=true # Only a group that exists has versions.
troupe app delete deleted/app
if since 0.3.0; then troupe app delete --yes --purge --group purged; else get 8080/v2/groups/purged -X DELETE; fi

# A volume without a name, and a named one of an app that reads a secret. Only this script writes to them.
deploy <<-END
	[{"id": "/blog/cache", $small, "container": {"volumes": [{"containerPath": "data", "mode": "RW", "persistent": {"size": 8}}]}}]
END
echo first entry >"$(echo /srv/agent/volumes/roles/*/blog_cache*)/rows"
if since 0.1.0; then
	deploy <<-END
		[{"id": "/blog/db", $small, "secrets": {"password": {"source": "blog/db"}}, "env": {"PASSWORD": {"secret": "password"}},
		  "container": {"volumes": [{"containerPath": "data", "persistent": {"name": "data", "size": 8}}]}}]
	END
	await troupe exec blog/db -- sh -c 'echo first row >data/rows'
fi
are_used() { troupe volume list -o json | jq -e '[.. | .lastUsedAt? | strings] | length == 2'; }
if since 0.2.0; then await are_used; fi

# A stopped group: its app has a message for visitors, and its job is paused.
if since 0.5.0; then
	troupe app run closed/web --command='exec sleep 100000' --cpus=0.1 --mem=32 --domain=closed.example.com --detach
	troupe job add paused --group=/closed --schedule='0 0 29 2 *' --command=true
	troupe app stop --group closed --force --message='Back on Monday'
fi

# A job that has run, a batch job that has succeeded, and one that waits for resources.
if since e4025927; then
	troupe job add nightly --schedule='0 0 29 2 *' --command='echo done'
	troupe job run nightly
	has_run() { get 4400/v1/scheduler/jobs | jq -e 'any(.successCount == 1)'; }
	await has_run
fi
if since 0.2.0; then
	troupe batch submit --name=finished --array=1-2 --cpus=0.1 --mem=32MB --wait -- true
	troupe batch submit --name=waiting --cpus=8 --mem=32MB -- true
	troupe snapshot setup --kit=/srv/recovery.kit --to=/srv/repository
fi
troupe backup /srv/cluster.backup
if since 0.1.0; then troupe secret export-key /srv/data.key; fi

# The same state as a single host stores it: in the work directory of each daemon.
if since e4025927; then
	mkdir /srv/single
	troupe restore /srv/cluster.backup --work_dir=/srv/single/master-1
	for name in marathon chronos $(from 0.2.0 batch-queue); do
		troupe move "${name/batch-queue/troupe-batch}" --from=/srv/cluster.backup --to="/srv/single/$name"
	done
fi

# What the release responds about the history, by port and path.
record() { echo "+ GET $1" >&2; get "$1" | jq --arg path "$1" '{($path): .}'; }
{
	for app in $(get 8080/v2/apps | jq -r '.apps[].id'); do
		record "8080/v2/apps$app/versions"
		for version in $(get "8080/v2/apps$app/versions" | jq -r '.versions[]'); do record "8080/v2/apps$app/versions/$version"; done
	done
	record 8080/v2/pods/blog/pair::versions
	for version in $(get 8080/v2/pods/blog/pair::versions | jq -r '.[]'); do record "8080/v2/pods/blog/pair::versions/$version"; done
	record 8080/v2/groups/deleted/versions
	for version in $(get 8080/v2/groups/deleted/versions | jq -r '.[]'); do record "8080/v2/groups/deleted/versions/$version"; done
	if since 0.4.0; then record 8080/v2/revisions/shop; fi
} | jq -cs add >/srv/responses.json

# A power cut.
kill -KILL "${daemons[@]}"
wait "${daemons[@]}" 2>/dev/null || true
findmnt -rno TARGET -R /srv | tail -n +2 | sort -r | xargs -r umount -l
tar -cJf "$archive" --sparse --sort=name --numeric-owner -C /srv .

"""Calls every method of the client library marathon-python, and exits at the first unexpected result.

The arguments are the URL of Marathon, and "single" or "standby".
"""

import collections.abc
import queue
import sys
import threading
import time

import requests
from marathon import MarathonApp, MarathonClient, NotFoundError
from marathon.exceptions import MarathonHttpError
from marathon.models import MarathonGroup
from marathon.models.events import EventFactory

collections.Iterable = collections.abc.Iterable  # The release on PyPI uses this name, which Python 3.10 has removed.

PATIENCE = 120  # seconds
WEB = "client/web"

events, subscribed = queue.Queue(), threading.Event()
stream = requests.Session()
stream.hooks["response"].append(lambda response, **_: None if response.is_redirect else subscribed.set())
unused = {name for name in vars(MarathonClient) if not name.startswith("_")}


class CountingClient(MarathonClient):
    def __getattribute__(self, name):
        unused.discard(name)
        return super().__getattribute__(name)


client = CountingClient(sys.argv[1], timeout=PATIENCE, sse_session=stream)


def expect(what, got, want):
    if got != want:
        sys.exit(f"{what}: {got!r}, want {want!r}")


def eventually(what, check):
    deadline = time.monotonic() + PATIENCE
    while not check():
        if time.monotonic() > deadline:
            sys.exit(f"timed out waiting until {what}")
        time.sleep(0.05)


def expect_error(kind, text, method, *args, **options):
    try:
        method(*args, **options)
    except kind as error:
        expect(f"{text!r} is in {error}", text in str(error), True)
    else:
        sys.exit(f"{method.__name__} has succeeded, want {text!r}")


def follow_events():
    """Parses all events but those of a deployment's steps. The library needs plan.original, which Marathon 1.11 doesn't send either."""
    kinds = [kind for kind, model in EventFactory.event_to_class.items() if "plan" not in model.KNOWN_ATTRIBUTES]
    for event in client.event_stream(event_types=kinds):
        events.put(event.json_repr())


def await_event(**fields):
    while not fields.items() <= events.get(timeout=PATIENCE).items():
        pass


def await_deployment(response):
    await_event(eventType="deployment_success", id=response["deploymentId"])
    eventually("no deployment is listed", lambda: not client.list_deployments())


def expect_servers(count):
    """Checks the addresses to which a load balancer would send requests."""
    [app] = client.list_apps(embed_tasks=True)
    expect("hosts and states", [(task.host, task.state) for task in app.tasks], [("127.0.0.1", "TASK_RUNNING")] * count)
    expect("different ports of the agent", len({task.ports[0] for task in app.tasks} & set(range(31000, 31101))), count)


threading.Thread(target=follow_events, daemon=True).start()
expect("subscribed to events", subscribed.wait(PATIENCE), True)

sleeper = {"cmd": "exec sleep 1000", "cpus": 0.1, "mem": 32}
created = client.create_app("/" + WEB, MarathonApp(instances=2, env={"COLOR": "green"}, **sleeper))
expect("ID of the app", created.id, "/" + WEB)
await_event(eventType="status_update_event", appId="/" + WEB, taskStatus="TASK_RUNNING")
await_deployment({"deploymentId": created.deployments[0].id})
expect_servers(2)

scaling = client.scale_app(WEB, instances=3)
await_event(eventType="status_update_event", appId="/" + WEB, taskStatus="TASK_RUNNING")
await_deployment(scaling)
expect_servers(3)
tasks = client.list_tasks(WEB)
expect("tasks", len(tasks), 3)
expect("kill a task", client.kill_given_tasks([tasks[0].id]), True)
await_event(eventType="status_update_event", taskId=tasks[0].id, taskStatus="TASK_KILLED")

versions = client.list_versions(WEB)
expect("versions", len(versions), 2)
await_deployment(client.rollback_app(WEB, versions[1]))
found = client.get_app(WEB)
expect("instances after the rollback", found.instances, 2)
expect("variables", found.env, {"COLOR": "green"})
await_deployment(client.restart_app(WEB))

expect("instances of a version", client.get_version(WEB, versions[0]).instances, 3)
expect("empty queue", client.list_queue(), [])
expect("endpoints", len(client.list_endpoints()), 2)
first, second = client.list_tasks(WEB)
await_deployment(client.kill_task(WEB, first.id, scale=True))
expect("tasks on any host", [task.id for task in client.kill_tasks(WEB, host="*")], [second.id])
await_event(eventType="status_update_event", taskId=second.id, taskStatus="TASK_KILLED")

# A port mapping, a failed task, and a deployment that doesn't end.
container = {"type": "DOCKER", "docker": {"image": "127.0.0.1:1/web"}, "portMappings": [{"containerPort": 80}]}
await_deployment(client.update_apps([MarathonApp(id="/client/mapped", instances=0, networks=[{"mode": "container/bridge"}], container=container)]))
expect("mapped port", client.list_apps(app_id="mapped")[0].container.port_mappings[0].container_port, 80)
await_deployment(client.delete_app("client/mapped"))
client.create_app("/client/failing", MarathonApp(cmd="exit 3", cpus=0.1, mem=32, backoff_seconds=300))
eventually("a task has failed", lambda: client.get_app("client/failing").last_task_failure)
client.reset_delay("client/failing")
await_deployment(client.scale_app("client/failing", instances=0, force=True))
waiting = client.update_app("client/large", MarathonApp(cmd="true", cpus=1000))
expect("apps in deployments", [one.affected_apps for one in client.list_deployments()], [["/client/large"]])
expect("apps", len(client.list_apps(embed_tasks=True, embed_counts=True, embed_deployments=True, embed_readiness=True, embed_failures=True)), 3)

# These calls fail with Marathon 1.11 too. The library doesn't know three of its fields,
expect_error(TypeError, "'role'", client.list_queue)
expect_error(TypeError, "'enforce_role'", client.list_groups)
expect_error(TypeError, "'enforce_role'", client.get_group, "client")
expect_error(TypeError, "'tasks_stats'", client.get_app, WEB, embed_task_stats=True)
# it uses callbacks, which Marathon has removed,
expect_error(NotFoundError, "404", client.list_event_subscriptions)
expect_error(NotFoundError, "404", client.create_event_subscription, sys.argv[1])
expect_error(NotFoundError, "404", client.delete_event_subscription, sys.argv[1])
# and it sends PUT without a body to the path of a version, which is only for GET.
expect_error(MarathonHttpError, "400", client.rollback_group, "client", versions[0])
await_deployment(client.delete_deployment(waiting["deploymentId"]))

shop = MarathonGroup(id="/client/shop", apps=[MarathonApp(id="/client/shop/sql", **sleeper)])
await_deployment(client.create_group(shop))
expect("running tasks in the group", client.get_app("client/shop/sql").tasks_running, 1)
shop.apps[0].labels = {"tier": "data"}
await_deployment(client.update_group("client/shop", shop))
await_deployment(client.scale_group("client/shop", 2))
expect("group", [(app.instances, app.labels) for app in client.get_group("client/shop").apps], [(2, {"tier": "data"})])
await_deployment(client.delete_group("client", force=True))
expect("apps and groups after the deletion", client.list_apps() + client.list_groups(), [])
expect_error(NotFoundError, "App '/nothing' does not exist", client.get_app, "nothing")

expect("ping", b"pong" in client.ping(), True)
expect("metric", client.get_metrics()["gauges"]["marathon.apps.active.gauge"], {"value": 0})
expect("leader", client.get_leader()["leader"], client.get_info().leader)
if sys.argv[2] == "single":
    expect_error(NotFoundError, "no other instance", client.delete_leader)
else:
    expect("abdication", client.delete_leader(), {"message": "Leadership abdicated"})
expect("unused methods", unused, set())
print("all is well")

"""Performs typical operations with the client library marathon-python, and exits at the first unexpected result.

The only argument is the URL of Marathon.
"""

import json
import queue
import sys
import threading
import time

import requests
from marathon import MarathonApp, MarathonClient, NotFoundError
from marathon.models import MarathonGroup

PATIENCE = 120  # seconds
WEB = "client/web"

events, subscribed = queue.Queue(), threading.Event()
stream = requests.Session()
stream.hooks["response"].append(lambda *_, **__: subscribed.set())
client = MarathonClient(sys.argv[1], timeout=PATIENCE, sse_session=stream)


def expect(what, got, want):
    if got != want:
        sys.exit(f"{what}: {got!r}, want {want!r}")


def eventually(what, check):
    deadline = time.monotonic() + PATIENCE
    while not check():
        if time.monotonic() > deadline:
            sys.exit(f"timed out waiting until {what}")
        time.sleep(0.05)


def get_json(path):
    """Reads a response that the library rejects, because it doesn't know some fields of groups and settings."""
    return client.session.get(sys.argv[1] + path, timeout=PATIENCE).json()


def follow_events():
    for event in client.event_stream(raw=True, event_types=["status_update_event", "deployment_success"]):
        events.put(json.loads(event))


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

await_deployment(client.create_group(MarathonGroup(id="/client/shop", apps=[MarathonApp(id="/client/shop/sql", **sleeper)])))
expect("running tasks in the group", client.get_app("client/shop/sql").tasks_running, 1)
expect("groups", [group["id"] for group in get_json("/v2/groups")["groups"]], ["/client"])
client.list_queue()
expect("leader", client.get_leader()["leader"], get_json("/v2/info")["leader"])
try:
    client.get_app("nothing")
    sys.exit("a missing app was found")
except NotFoundError as error:
    expect("error for a missing app", error.error_message, "App '/nothing' does not exist")
await_deployment(client.delete_group("client", force=True))
expect("apps after the deletion", client.list_apps(), [])
print("all is well")

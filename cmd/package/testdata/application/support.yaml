# A worker, a log shipper and a nightly dump for the application in prod.yaml.
id: /prod
apps:
  # The worker scales with the length of its queue, which the web app reports.
  - id: worker
    cmd: shop work
    cpus: 0.1
    env: {REDIS_URL: "redis://redis:6379"}
    networks: [{mode: container, name: troupe}]
    container: {docker: {build: ../src}}
    autoscale: {min: 0, max: 3, url: "http://web:8000/queue", perInstance: 100}

  # The log shipper runs on every host. It reads the links to all logs, and the sandboxes to which they point. It has the image of the web
  # app, and its label keeps new versions from restarting it.
  - id: logs
    cmd: shop ship /logs
    everyAgent: true
    labels: {TROUPE_PULL_POLICY: missing}
    cpus: 0.05
    mem: 64
    networks: [{mode: container/bridge}]
    container:
      docker: {image: troupe.internal/prod/web}
      volumes:
        - {containerPath: /logs, hostPath: /var/log/troupe/tasks, mode: RO}
        - {containerPath: /var/lib/mesos/slaves, hostPath: /var/lib/mesos/slaves, mode: RO}

jobs:
  # The job replaces the last dump only with a complete one. The test creates its volume on another host than that of the database.
  - name: dump
    schedule: 30 2 * * *
    retries: 0
    command: pg_dump --host=db --username=postgres > /dumps/new.sql && mv /dumps/new.sql /dumps/db.sql
    environmentVariables: [{name: PGPASSWORD, secret: prod/db}, {name: PGCONNECT_TIMEOUT, value: 5}]
    container:
      image: "postgres:17"
      network: USER
      networkName: troupe
      volumes: [{containerPath: /dumps, persistent: {name: dumps}}]

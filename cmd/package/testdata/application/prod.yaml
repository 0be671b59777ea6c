# A web app with PostgreSQL and Redis, in Troupe's own format, which the earlier releases also read.
id: /prod
apps:
  - id: db
    cpus: 0.2
    mem: 512
    secrets: {password: {source: prod/db}}
    env: {POSTGRES_PASSWORD: {secret: password}}
    networks: [{mode: container, name: troupe}]
    container:
      docker: {image: "postgres:17"}
      portMappings: [{containerPort: 5432}]
      volumes: [{containerPath: /var/lib/postgresql/data, persistent: {name: data}}]
    healthChecks: # A database that hangs is reported, but never killed during its recovery.
      - {protocol: COMMAND, command: {value: pg_isready --host=127.0.0.1}, delaySeconds: 0, intervalSeconds: 2, maxConsecutiveFailures: 0}

  - id: redis
    cpus: 0.1
    networks: [{mode: container, name: troupe}]
    container: {docker: {image: redis}, portMappings: [{containerPort: 6379}]}
    healthChecks: [{protocol: TCP, intervalSeconds: 2}]

  - id: web
    instances: 3
    cpus: 0.1
    dependencies: [db, redis]
    labels: {TROUPE_DOMAIN: shop.example.com}
    secrets: {password: {source: prod/db}}
    env: {PGPASSWORD: {secret: password}, DATABASE_URL: "postgres://postgres@db:5432", REDIS_URL: "redis://redis:6379"}
    networks: [{mode: container, name: troupe}]
    container: {docker: {build: ../src}, portMappings: [{containerPort: 8000}]}
    healthChecks: [{protocol: HTTP, path: /health, intervalSeconds: 2}]
    release: {cmd: shop migrate}
    upgradeStrategy: {canary: {instances: 1}}

# An app with a worker, a queue and a migration.
x-app: &app
  image: python
  entrypoint: [python3, /app/jobs.py]
  env_file: settings.env
  user: "1000:1000"
  init: true
  volumes: [./app:/app:ro]
  networks: [back]
  depends_on:
    migrate: {condition: service_completed_successfully}
    queue: {condition: service_started}

services:
  web:
    <<: *app
    command: web
    ports: ["8002:8000"]
    networks: [front, back]
  worker:
    <<: *app
    command: work
    deploy: {replicas: 2}
  migrate:
    <<: *app
    command: migrate
    depends_on:
      db: {condition: service_healthy}
  queue:
    image: redis
    networks:
      back: {aliases: [redis]}
  db:
    image: postgres
    environment: {POSTGRES_PASSWORD: s3cret}
    networks: [back]
    healthcheck:
      test: [CMD-SHELL, /usr/lib/postgresql/*/bin/pg_isready --host=127.0.0.1]
      interval: 1s
      retries: 300
networks:
  front:
  back: {internal: true}

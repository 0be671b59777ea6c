# A blog with a database.
services:
  blog:
    image: python
    command: python3 blog.py
    working_dir: /app
    restart: unless-stopped
    ports: ["8001:8000"]
    environment:
      DATABASE_URL: postgres://postgres:${DB_PASSWORD}@database/postgres
      TITLE: ${TITLE:-Untitled}
    volumes: [./app:/app:ro]
    depends_on:
      db: {condition: service_healthy}
  db:
    image: postgres
    container_name: database
    restart: unless-stopped
    expose: [5432]
    environment:
      - POSTGRES_PASSWORD=${DB_PASSWORD}
    volumes: [data:/var/lib/postgresql/data]
    healthcheck:
      test: /usr/lib/postgresql/*/bin/pg_isready --host=127.0.0.1
      interval: 1s
      retries: 300
volumes:
  data:

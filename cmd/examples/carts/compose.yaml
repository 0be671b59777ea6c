# CGO_ENABLED=0 go build && DB_PASSWORD=… troupe apply compose.yaml
name: shop
services:
  carts:
    build: .
    environment:
      DATABASE_URL: postgres://postgres@db/postgres
      PASSWORD_SECRET: shop/password
    secrets: [password]
    volumes: [state:/state]
    x-troupe: {framework: true}
  web:
    build: .
    command: [/carts, web]
    ports: ["31080:8080"]
  db:
    image: postgres:17
    secrets: [password]
    volumes: [db:/var/lib/postgresql/data]
    x-troupe: {env: {POSTGRES_PASSWORD: {secret: password}}}
volumes: {state: {}, db: {}}
secrets: {password: {environment: DB_PASSWORD}}

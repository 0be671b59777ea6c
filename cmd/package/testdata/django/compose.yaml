name: shop
services:
  web:
    image: django
    command: gunicorn --bind=:8000 shop
    expose: ["${PORT:-8000}"]
    environment: [VERSION]
    deploy: {replicas: 2}
    restart: always
    labels: {TROUPE_CERTIFICATE: shop/tls}
    x-troupe:
      domain: shop.example.com
      healthChecks: [{protocol: "${CHECK:-HTTP}", port: 8000, path: /health, intervalSeconds: 5}]

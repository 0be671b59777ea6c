# The test adds the environment that the manual shows.
services:
  writer:
    image: ${PATRONI_IMAGE}
    command: [python3, /writer.py]
    init: true
    deploy: {mode: global}
    volumes: ["./writer.py:/writer.py:ro"]
    secrets: [password]

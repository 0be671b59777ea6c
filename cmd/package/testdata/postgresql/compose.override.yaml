# The test adds the environment that the manual shows.
services:
  writer:
    image: node
    command: [node, /writer.js]
    init: true
    deploy: {mode: global}
    volumes: ["./writer.js:/writer.js:ro"]
    secrets: [password]

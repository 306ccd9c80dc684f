services:
  agent:
    image: watch/agent:3
    init: true
    command: [sleep, "86400"]
    deploy: {mode: global}

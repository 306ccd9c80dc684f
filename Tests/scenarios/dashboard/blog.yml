services:
  site:
    image: blog/site:5
    init: true
    command: [sleep, "86400"]
    deploy: {replicas: 3}
  search:
    image: blog/search:2
    init: true
    command: [sleep, "86400"]
    deploy: {replicas: 2}

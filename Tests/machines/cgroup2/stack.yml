# What Tests/machines/cgroup2/checks.sh looks at. `$$` is the container's `$`.
services:
  limited:
    image: box:1
    hostname: limited
    stop_grace_period: 1s
    deploy:
      resources:
        limits: { cpus: "0.5", memory: 64M, pids: 20 }
    command:
      - sh
      - -c
      - |
        for file in cpu.max memory.max memory.swap.max pids.max; do
            echo "inside $$file $$(cat /sys/fs/cgroup/$$file)"
        done
        echo "group $$(cat /proc/self/cgroup)"
        echo "mounted $$(grep ' - cgroup2 ' /proc/self/mountinfo | cut -d' ' -f4,5)"
        (echo max >/sys/fs/cgroup/pids.max) 2>&1
        mknod /tmp/kmsg c 1 11 && echo made
        (: </tmp/kmsg) 2>&1
        (: >/tmp/kmsg) 2>&1
        echo "zeroes $$(head -c 2 /dev/zero | wc -c)"
        (i=0; while [ $$i -lt 40 ]; do sleep 1000 & i=$$((i + 1)); done) 2>&1
        kill -9 -1
        echo looked
        while [ ! -e /tmp/enough ]; do :; done
        exec sleep 1000
  hungry:
    image: box:1
    deploy:
      restart_policy: { condition: none }
      resources:
        limits: { memory: 16M }
    command: ["tail", "/dev/zero"]
  counter:
    image: box:1
    hostname: counter
    command: ["sh", "-c", "i=0; while true; do echo \"line $$i;\"; i=$$((i + 1)); usleep 200000; done"]
  polite:
    image: box:1
    hostname: polite
    stop_grace_period: 60s
    environment: { GENERATION: "${GENERATION}" }
    command:
      - sh
      - -c
      - |
        trap 'echo asked; sleep 1; echo ready; exit 0' TERM
        echo waits
        while true; do usleep 100000; done
  deaf:
    image: box:1
    hostname: deaf
    stop_grace_period: 3s
    environment: { GENERATION: "${GENERATION}" }
    command:
      - sh
      - -c
      - |
        say() { read -r now _ </proc/uptime; echo "$$1 $${now%.*}$${now#*.};"; }
        trap 'say asked' TERM
        echo waits
        while true; do
            say tick
            usleep 200000
        done
  checked:
    image: box:1
    hostname: checked
    stop_grace_period: 1s
    deploy:
      restart_policy: { condition: none }
    healthcheck:
      # Renamed when whole: the file is looked at as soon as it exists.
      test: "test -e /tmp/well && cat /proc/self/cgroup >/tmp/seeing && mv /tmp/seeing /tmp/seen"
      interval: 1s
      timeout: 30s
      retries: 1
    command: ["sh", "-c", "touch /tmp/well; exec sleep 1000"]

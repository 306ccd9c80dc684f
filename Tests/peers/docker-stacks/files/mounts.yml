# Volumes and what else is mounted.
services:
  short:
    image: a
    volumes:
      - /anonymous
      - data:/data
      - data:/data2:ro
      - named:/named:rw
      - outer:/outer:nocopy
      - ./relative:/relative
      - ~/home:/home/me:ro
      - /abs:/abs:rshared
      - /z:/z:z
      - /cached:/cached:cached
      - /a/b/:/c/d/
      - "opts:/opts:ro,nocopy"
      - own:/own
  long:
    image: a
    volumes:
      - {type: volume, source: data, target: /data, volume: {nocopy: true}}
      - {type: volume, target: /anonymous}
      - {type: bind, source: ./x, target: /x, read_only: true, bind: {propagation: rslave}}
      - {type: tmpfs, target: /t, tmpfs: {size: 1000000}}
      - {type: tmpfs, target: /u}
  tmpfs:
    image: a
    tmpfs: [/run, "/tmp:size=64m"]
volumes:
  data:
  named: {name: own-name, labels: {a: b}}
  own: {name: "own-{{.Task.Slot}}"}
  outer: {external: true}
  opts: {driver: local, driver_opts: {type: tmpfs, device: tmpfs, o: "size=100m,uid=1000"}}

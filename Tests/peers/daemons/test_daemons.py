"""Debian's cron and WireGuard run from compose files as their users write them."""

from harness import IMAGE, LabCase
from harness.commands import run
from peers.daemons.fetch import ARCHIVE

CRON = """
services:
  backup:
    image: debian:12
    init: true
    restart: unless-stopped
    environment: {TARGET: cellar}
    command: cron -f
    configs: [{source: jobs, target: /etc/cron.d/backup, mode: 0644}]
configs:
  jobs:
    content: |
      * * * * * root echo "saved to $$(tr '\\0' '\\n' </proc/1/environ | grep TARGET)" >/proc/1/fd/1 2>/proc/1/fd/2
"""
# The keys of linuxserver/wireguard's file, which has no sysctl for forwarding. Without the kernel's module, wg-quick
# starts wireguard-go.
VPN = """
services:
  wireguard:
    image: debian:12
    cap_add: [NET_ADMIN]
    devices: [/dev/net/tun]
    sysctls: [net.ipv4.conf.all.src_valid_mark=1]
    ports: ["51820:51820/udp"]
    volumes: ["{folder}/server:/etc/wireguard"]
    restart: unless-stopped
    command: sh -c "wg-quick up wg0 && exec sleep infinity"
  wiki:
    image: {image}
    init: true
    command: httpd -f -h /www
    networks: {{default: {{ipv4_address: 10.99.0.9}}}}
networks:
  default: {{ipam: {{config: [{{subnet: 10.99.0.0/24}}]}}}}
"""
SERVER = """
[Interface]
Address = 10.13.13.1/24
ListenPort = 51820
PrivateKey = {key}
PostUp = iptables -A FORWARD -i %i -j ACCEPT; iptables -t nat -A POSTROUTING -o eth+ -j MASQUERADE
[Peer]
PublicKey = {peer}
AllowedIPs = 10.13.13.2/32
"""
CLIENT = """
[Interface]
Address = 10.13.13.2/24
PrivateKey = {key}
[Peer]
PublicKey = {peer}
Endpoint = {node}:51820
AllowedIPs = 10.99.0.0/24
"""
# Takes the archive, a new folder and the client's file. The tunnel stays in the host's network namespace.
CONNECT = """
mkdir "$1"; tar -xf "$0" -C "$1"; mkdir -p "$1/dev" "$1/proc"; cp "$2" "$1/etc/wireguard"
mount --rbind /dev "$1/dev"; mount -t proc proc "$1/proc"
chroot "$1" wg-quick up wg0 >"$1/log" 2>&1 || { cat "$1/log"; exit 1; }
"""


class Daemons(LabCase):
    at_once, budget_seconds = 2, 90

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        run(cls.programs / "swarmctl", "-H", cls.bed.socket(), "image", "import", ARCHIVE, "debian:12")

    def test_a_cron_job_reads_the_variables_and_writes_to_the_log(self) -> None:
        self.deploy(CRON)
        logs = ("service", "logs", "--raw", f"{self.name}_backup")
        self.becomes(lambda: self.swarmctl(*logs).output.splitlines()[:1], ["saved to TARGET=cellar"])

    def test_a_client_reaches_a_service_behind_the_tunnel(self) -> None:
        # Containers inherit the node's setting.
        self.on("n1", "sysctl", "-w", "net.ipv4.ip_forward=0")
        script = "for _ in 1 2; do key=$(wg genkey); echo $key; echo $key | wg pubkey; done"
        keys = self.swarmctl("run", "--rm", "debian:12", "sh", "-ec", script).text.split()
        self.write("server/wg0.conf", SERVER.format(key=keys[0], peer=keys[3]))
        client = self.write("wg0.conf", CLIENT.format(key=keys[2], peer=keys[1], node=self.bed.address("n1")))
        self.deploy(VPN.format(folder=self.folder, image=IMAGE))
        self.on("outside", "unshare", "--mount", "sh", "-ec", CONNECT, ARCHIVE, self.folder / "laptop", client)
        get = ("timeout", 5, "busybox", "wget", "-Y", "off", "-qO-", "http://10.99.0.9/")
        self.becomes(lambda: self.on("outside", *get).text, "hello")
        self.assertEqual(self.on("n1", "sysctl", "-n", "net.ipv4.ip_forward").text, "0")

import Foundation
import Testing

extension ClientTests {
    /// Debian's Ansible with its modules for Docker.
    @Suite(.serialized, .enabled(if: isHere("ansible-playbook"), "no Ansible on this machine: make client-deps"))
    struct AnsibleTests {
        private static let playbook = """
            - hosts: localhost
              connection: local
              gather_facts: false
              tasks:
              - community.docker.docker_network: {name: shop, ipam_config: [{subnet: 10.66.0.0/24}]}
              - community.docker.docker_volume: {name: pages, labels: {part: web}}
              - community.docker.docker_container:
                  name: web
                  image: "box:1"
                  command: [sh, -c, "echo $GREETING > /www/index.html; exec httpd -f -p 80 -h /www"]
                  env: {GREETING: "good morning"}
                  init: true
                  published_ports: ["8091:80"]
                  volumes: ["pages:/www", "/etc/hostname:/host:ro"]
                  networks: [{name: shop, aliases: [front], ipv4_address: 10.66.0.9}]
                  networks_cli_compatible: true
                  restart_policy: unless-stopped
                  memory: 64M
                  cpus: 0.5
                  labels: {part: web}
                  healthcheck: {test: [CMD, "true"], interval: 1s}
                  etc_hosts: {other: 10.0.0.9}
                  ulimits: ["nofile:1000:2000"]
                  capabilities: [NET_ADMIN]
                  log_driver: json-file
                  log_options: {max-size: 1m}
                  comparisons: {"*": strict}
            """

        /// Runs the playbook and returns the number of tasks that changed something.
        private func changes(_ playbook: String = Self.playbook) throws -> Int {
            let folder = try ClientTests.lab().folder
            let result = try ClientTests.run(
                [
                    "ansible-playbook", "--inventory", "localhost,", "--diff", "--extra-vars",
                    "ansible_python_interpreter=/usr/bin/python3", try ClientTests.write(playbook, to: "play.yml"),
                ],
                environment: [
                    "ANSIBLE_HOME": folder + "/ansible", "ANSIBLE_LOCAL_TEMP": folder + "/ansible/tmp",
                    "ANSIBLE_REMOTE_TEMP": folder + "/ansible/tmp", "ANSIBLE_NOCOWS": "1", "ANSIBLE_NOCOLOR": "1",
                ])
            let text = result.output
            try #require(result.status == 0, "\(text)\(result.errors)")
            let count = text.firstMatch(of: /changed=(\d+)/).flatMap { Int($0.1) }
            return try #require(count, "\(text)")
        }

        /// Idempotence is central to Ansible: it compares each field of Docker's response, and leaves matching objects
        /// unchanged.
        @Test func aPlaybookIsIdempotentAndAppliesOnlyDifferences() throws {
            let lab = try ClientTests.lab()
            let page = ["curl", "-sS", "-m", "2", "http://\(lab.address(of: "n1")):8091/"]
            #expect(try changes() == 3)
            try lab.waitUntil("the page is there") { try lab.exec("outside", page).output == "good morning\n" }
            #expect(try changes() == 0)
            #expect(try changes(Self.playbook.replacingOccurrences(of: "morning", with: "night")) == 1)
            try lab.waitUntil("the page is another one") { try lab.exec("outside", page).output == "good night\n" }
            let end = """
                - hosts: localhost
                  connection: local
                  gather_facts: false
                  tasks:
                  - community.docker.docker_container_exec: {container: web, argv: [cat], stdin: "typed"}
                    register: program
                  - assert: {that: program.stdout == "typed" and program.rc == 0}
                  - community.docker.docker_container: {name: web, state: absent}
                  - community.docker.docker_network: {name: shop, state: absent}
                  - community.docker.docker_volume: {name: pages, state: absent}
                """
            #expect(try changes(end) == 4)
            #expect(try ClientTests.leftovers() == "")
        }
    }
}

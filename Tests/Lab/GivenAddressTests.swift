import Foundation
import Testing

extension AppTests {
    /// User-specified addresses of networks and services.
    @Suite(.serialized) struct GivenAddressTests {
        private static let file = """
            services:
              db:
                image: box:1
                init: true
                command: ["sh", "-c", "mkdir -p /www; hostname > /www/index.html; exec httpd -f -p 80 -h /www"]
                networks: {back: {ipv4_address: 10.78.0.9}}
              web:
                image: box:1
                init: true
                command: sleep 1000
                networks: [back]
                deploy: {replicas: 2}
            networks:
              back:
                ipam:
                  config:
                    - subnet: 10.78.0.0/24
                      ip_range: 10.78.0.64/29
                      gateway: 10.78.0.254
                      aux_addresses: {printer: 10.78.0.65}

            """

        private func address(of task: String) throws -> String {
            try AppTests.lab().on("n1", "exec", task, "sh", "-c", "ip -4 -o addr show eth0 | awk '{print $4}'")
        }

        @Test func aStackGetsTheStaticAddressesOfItsComposeFile() throws {
            let lab = try AppTests.lab()
            let file = try AppTests.folder("addresses") + "/compose.yml"
            func deploy(_ text: String) throws -> Command.Result {
                try text.write(toFile: file, atomically: true, encoding: .utf8)
                return try lab.exec(
                    "n1", ["swarmctl", "stack", "deploy", "--resolve-image", "never", "-c", file, "given"])
            }
            let first = try deploy(GivenAddressTests.file)
            try #require(first.status == 0 && first.errors.isEmpty, "\(first)")
            #expect(try address(of: "given_db.1") == "10.78.0.9/24")
            let range = Set((64...71).filter { $0 != 65 }.map { "10.78.0.\($0)/24" })
            #expect(try range.isSuperset(of: [address(of: "given_web.1"), address(of: "given_web.2")]))
            let ask = "wget -q -O - http://10.78.0.9/"
            let before = try lab.on("n1", "exec", "given_web.1", "sh", "-c", ask)

            // The replacement task has the same address, and is reachable there.
            try lab.on("n1", "service", "update", "--no-resolve-image", "--env-add", "VERSION=2", "given_db")
            #expect(try address(of: "given_db.1") == "10.78.0.9/24")
            try lab.waitUntil("the new task answers") {
                let answer = try lab.exec("n1", ["swarmctl", "exec", "given_web.1", "sh", "-c", ask])
                return answer.status == 0 && answer.output.trimmingCharacters(in: .whitespacesAndNewlines) != before
            }
            let scaled = try lab.exec("n1", ["swarmctl", "service", "scale", "given_db=2"])
            #expect(scaled.status != 0 && scaled.errors.contains("is for one task at a time"), "\(scaled)")
            let warned = try deploy(
                GivenAddressTests.file.replacing("{back: {ipv4", with: "{back: {mac_address: x, ipv4"))
            #expect(warned.status == 0 && warned.errors.contains("compose.yml:6:"), "\(warned)")
            try lab.on("n1", "stack", "rm", "given")
        }
    }
}

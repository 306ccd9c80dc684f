import Foundation
import Testing

/// Pebble on the lab's registry host as the cluster's authority, and BIND with the zone `lab.test` as the nodes'
/// resolver. All hosts are below `.test`, for which the default authority is never asked.
private struct LabAuthority {
    let lab: Lab
    let folder = "/tmp/swarm-test-acme-" + UUID().uuidString
    private var processes: [(pid: String, host: String)] = []

    private static let secret = "c2VjcmV0IG9mIHRoZSBsYWIncyBuYW1lIHNlcnZlciE="

    /// Runs `body` with fresh servers, and removes its services afterwards.
    ///
    /// - Parameter port: differs between tests, so that the cluster sees another authority.
    static func with(port: Int, validSeconds: Int = 86_400, _ body: (LabAuthority) throws -> Void) throws {
        var authority = LabAuthority(lab: try #require(Lab.current))
        let lab = authority.lab
        try FileManager.default.createDirectory(atPath: authority.folder, withIntermediateDirectories: true)
        defer {
            for service in ((try? lab.on("n1", "service", "ls", "-q")) ?? "").split(separator: "\n") {
                _ = try? lab.on("n1", "service", "rm", String(service))
            }
            for process in authority.processes { try? lab.stop(process.pid, on: process.host, signal: "KILL") }
            try? FileManager.default.removeItem(atPath: authority.folder)
        }
        try authority.startNameServer()
        try authority.startPebble(port: port, validSeconds: validSeconds)
        try body(authority)
    }

    func write(_ text: String, to name: String) throws {
        try (text + "\n").write(toFile: "\(folder)/\(name)", atomically: true, encoding: .utf8)
    }

    /// Only `shop.lab.test` has addresses.
    private mutating func startNameServer() throws {
        let addresses = lab.nodes.map { "shop A \(lab.address(of: $0))" }
        let head = ["$TTL 1", "@ SOA ns root 1 60 60 60 1", "@ NS ns", "ns A \(lab.address(of: "outside"))"]
        let aliases = ["plain", "strict", "silent", "told"].map { "_acme-challenge.\($0) CNAME \($0).proofs" }
        try write((head + addresses + aliases).joined(separator: "\n"), to: "zone")
        try write("hmac-sha256:acme:" + LabAuthority.secret, to: "tsig")
        try write(
            """
            key "acme" { algorithm hmac-sha256; secret "\(LabAuthority.secret)"; };
            controls { };
            options {
                directory "\(folder)"; pid-file none; session-keyfile none;
                recursion no; dnssec-validation no; notify no; listen-on-v6 { none; };
            };
            zone "lab.test" { type primary; file "zone"; update-policy { grant acme zonesub TXT; }; };
            """, to: "named.conf")
        let command = ["/usr/sbin/named", "-g", "-n", "1", "-c", "\(folder)/named.conf"]
        processes.append((try lab.start("outside", command), "outside"))
        try lab.waitUntil("the name server answers") { try records("NS", of: "lab.test") == "ns.lab.test.\n" }
    }

    private mutating func startPebble(port: Int, validSeconds: Int) throws {
        let (address, certificate) = (lab.registryAddress, "\(folder)/server.pem")
        let made = try Command.run([
            "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj",
            "/CN=pebble", "-addext", "subjectAltName=IP:\(address)", "-keyout", "\(folder)/key.pem", "-out",
            certificate,
        ])
        try #require(made.status == 0, "\(made.errors)")
        try write(
            """
            {"pebble": {"listenAddress": ":\(port)", "managementListenAddress": ":\(port + 1000)", "httpPort": 80,
             "tlsPort": 443, "certificate": "\(certificate)", "privateKey": "\(folder)/key.pem",
             "certificateValidityPeriod": \(validSeconds)}}
            """, to: "pebble.json")
        let command = [
            "env", "PEBBLE_VA_NOSLEEP=1", "PEBBLE_WFE_NONCEREJECT=30", "PEBBLE_AUTHZREUSE=0", "pebble", "-strict",
            "-config", "\(folder)/pebble.json", "-dnsserver", "\(lab.address(of: "outside")):53",
        ]
        processes.append((try lab.start("registry", command, output: "\(folder)/pebble.log"), "registry"))
        let download = ["curl", "-sf", "--noproxy", "*", "--cacert", certificate, "-o", "\(folder)/root.pem"]
        try lab.waitUntil("pebble answers") {
            try lab.exec("registry", download + ["https://\(address):\(port + 1000)/roots/0"]).status == 0
        }
        try lab.on(
            "n1", "http", "set", "--acme-directory", "https://\(address):\(port)/dir", "--acme-cacert", certificate,
            "--acme-email", "ops@lab.test", "--dns-server", "", "--dns-hook", "")
    }

    /// Sets a hook that stops at `present` or `cleanup` if the file `hold-VERB` exists, and renames that to `held`.
    ///
    /// - Parameter prelude: shell commands that run first.
    func useHook(prelude: String = "") throws {
        try write(
            """
            #!/bin/sh
            cd \(folder)
            \(prelude)
            if [ -e "hold-$1" ]; then mv "hold-$1" held; sleep 20; exit 1; fi
            if [ "$1" = present ]; then change="add $2 1"; else change="delete $2"; fi
            printf 'server \(lab.address(of: "outside"))\\nupdate %s TXT "%s"\\nsend\\n' "$change" "$3" | nsupdate -y "$(cat tsig)"
            """, to: "hook")
        try FileManager.default.setAttributes([.posixPermissions: 0o755], ofItemAtPath: "\(folder)/hook")
        try lab.on("n1", "http", "set", "--dns-hook", "\(folder)/hook")
    }

    func records(_ type: String, of name: String) throws -> String {
        try lab.exec("registry", ["dig", "+short", "+time=1", "@\(lab.address(of: "outside"))", type, name]).output
    }

    /// How often pebble has logged the text.
    func count(_ text: String) throws -> Int {
        try String(contentsOfFile: "\(folder)/pebble.log", encoding: .utf8).ranges(of: text).count
    }

    func serve(_ hosts: String, as name: String = "web") throws {
        try lab.on(
            "n1", "service", "create", "--detach", "--no-resolve-image", "--name", name, "--label",
            "swarm.http=" + hosts, "--label", "swarm.http.port=80", "box:1", "sh", "-c", NetworkChecks.server)
    }

    /// The certificates with which the node answers a request; nil unless curl verifies them.
    func chain(of host: String, at node: String) throws -> String? {
        let result = try lab.exec(
            "outside",
            [
                "curl", "-sf", "-m", "5", "--noproxy", "*", "--cacert", "\(folder)/root.pem", "-o", "/dev/null", "-w",
                "%{certs}", "--resolve", "\(host):443:\(lab.address(of: node))", "https://\(host)/",
            ])
        return result.status == 0 ? result.output : nil
    }

    func waitUntilServed(_ host: String, seconds: Double = 60) throws {
        try lab.waitUntil("every node has a valid certificate for \(host)", seconds: seconds) {
            try lab.nodes.allSatisfy { try chain(of: host, at: $0) != nil }
        }
    }
}

@Suite(.serialized, .lab("acme", number: 71, managers: 1, workers: 1)) struct CertificateTests {
    @Test func onlyANameThatLeadsHereIsOrdered() throws {
        try LabAuthority.with(port: 14000) { authority in
            let lab = authority.lab
            try authority.serve("shop.lab.test,nowhere.lab.test")
            try authority.waitUntilServed("shop.lab.test")
            try lab.waitUntil("the other host says what it waits for") {
                let list = try lab.exec("n1", ["swarmctl", "http", "ls"])
                return (list.output + list.errors).contains("nowhere.lab.test does not resolve")
            }
            try lab.on("n1", "service", "rm", "web")
            try authority.serve("shop.lab.test")
            try authority.waitUntilServed("shop.lab.test")
            #expect(try authority.count("Added order") == 1)
        }
    }
}

@Suite(.serialized, .lab("acme-long", number: 72, managers: 3)) struct CertificateFaultTests {
    @Test func wildcardsAndInternalHostsAreProvedByUpdates() throws {
        try LabAuthority.with(port: 14001) { authority in
            try authority.lab.on(
                "n1", "http", "set", "--dns-server", "\(authority.lab.address(of: "outside")):53", "--dns-key-file",
                "\(authority.folder)/tsig")
            try authority.serve("*.inner.lab.test,inner.lab.test")
            try authority.waitUntilServed("any.inner.lab.test")
            try authority.waitUntilServed("inner.lab.test")
            #expect(try authority.records("TXT", of: "_acme-challenge.inner.lab.test") == "")
        }
    }

    /// The hook takes the target for `plain`. It maps the other names itself, and fails or does nothing for their targets.
    @Test func aHookGetsTheNameThatItUnderstands() throws {
        try LabAuthority.with(port: 14004) { authority in
            let lab = authority.lab
            try authority.useHook(
                prelude: """
                    echo "$1 $2" >>calls
                    case $2 in
                        strict.*) exit 1 ;;
                        silent.*) exit 0 ;;
                        _acme*) set -- "$1" "$(echo "$2" | cut -d. -f2).proofs.lab.test." "$3" ;;
                    esac
                    """)
            try authority.serve("*.plain.lab.test,*.strict.lab.test,*.silent.lab.test")
            for name in ["plain", "strict", "silent"] {
                try authority.waitUntilServed("any.\(name).lab.test")
                #expect(try authority.records("TXT", of: "\(name).proofs.lab.test") == "")
            }
            try lab.on("n1", "http", "set", "--dns-hook-cname", "ignore")
            defer { _ = try? lab.on("n1", "http", "set", "--dns-hook-cname", "auto") }
            try authority.serve("*.told.lab.test", as: "told")
            try authority.waitUntilServed("any.told.lab.test")
            let calls = try String(contentsOfFile: "\(authority.folder)/calls", encoding: .utf8)
            #expect(!calls.contains("_acme-challenge.plain") && !calls.contains("told.proofs"), "\(calls)")
            #expect(try authority.count("Added order") == 4)
        }
    }

    @Test func aCertificateIsRenewedBeforeItExpires() throws {
        try LabAuthority.with(port: 14002, validSeconds: 40) { authority in
            try authority.serve("shop.lab.test")
            try authority.waitUntilServed("shop.lab.test")
            let first = try #require(try authority.chain(of: "shop.lab.test", at: "n2"))
            try authority.lab.waitUntil("the next certificate is served", seconds: 40) {
                let chain = try authority.chain(of: "shop.lab.test", at: "n2")
                #expect(chain != nil)
                return chain != first
            }
            #expect(try authority.count("Issued certificate") == 2)
        }
    }

    /// The hook holds the leader before the challenge or before finalization. Every third kill races with the download.
    @Test func aChangeOfLeaderCausesNoSecondCertificate() throws {
        try LabAuthority.with(port: 14003) { authority in
            let (lab, held) = (authority.lab, "\(authority.folder)/held")
            try authority.useHook()
            for round in 1...20 {
                let (leader, verb) = (try lab.leader(among: lab.nodes), ["present", "cleanup", nil][round % 3])
                if let verb { try authority.write("", to: "hold-" + verb) }
                try authority.serve("*.r\(round).lab.test")
                try lab.waitUntil("the order is under way") {
                    try verb == nil ? authority.count("set VALID") >= round : unlink(held) == 0
                }
                try lab.lab("kill", leader)
                try lab.leader(isOneOf: lab.nodes.filter { $0 != leader })
                try lab.lab("start", leader)
                try authority.waitUntilServed("any.r\(round).lab.test")
                #expect(try authority.count("Added order") == round)
                #expect(try authority.count("Issued certificate") == round)
                #expect(try authority.records("TXT", of: "_acme-challenge.r\(round).lab.test") == "")
                try lab.waitUntilReady(leader)
                try lab.on("n1", "service", "rm", "web")
            }
        }
    }
}

import Foundation
import Testing

/// n1 is the entry node, and n2 relays to it. The tasks run on n2.
@Suite(.serialized, .lab("door", number: 73, managers: 1, workers: 1)) struct FrontDoorTests {
    /// Answers with its task's version, the path and the headers; echoes after an upgrade; streams events on request.
    /// Version 0 stops listening at SIGTERM and exits later, as a program does that finishes its requests.
    /// Version 5 answers with the status 500.
    private static let server = """
        import http.server, os, signal, sys, time
        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"
            def do_GET(self):
                if self.headers["Upgrade"]:
                    self.wfile.write(b"HTTP/1.1 101 OK\\r\\nConnection: upgrade\\r\\nUpgrade: websocket\\r\\n"
                                     b"Sec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\\r\\n\\r\\n")
                    return self.wfile.write(self.rfile.readline().upper())
                if self.path == "/events":
                    self.wfile.write(b"HTTP/1.1 200 OK\\r\\nContent-Type: text/event-stream\\r\\n\\r\\ndata: first\\n\\n")
                    return self.rfile.read()
                left = size = int(self.headers["Content-Length"] or 0)
                while left: left -= len(self.rfile.read(min(left, 1 << 20)))
                target = self.requestline.split()[1]  # self.path has its leading slashes merged
                text = ("version %s, %s, %d bytes\\n%s" % (os.environ["VERSION"], target, size, self.headers)).encode()
                status = 500 if os.environ["VERSION"] == "5" else 200
                self.wfile.write(b"HTTP/1.1 %d OK\\r\\nContent-Length: %d\\r\\n\\r\\n%s" % (status, len(text), text))
            do_POST = do_PUT = do_GET
        server = http.server.ThreadingHTTPServer(("", int(sys.argv[1])), Handler)
        def end(*_):
            server.socket.close()
            time.sleep(3 if os.environ["VERSION"] == "0" else 0)
            os._exit(0)
        signal.signal(signal.SIGTERM, end)
        server.serve_forever()
        """

    let lab: Lab
    let folder: String

    init() throws {
        lab = try #require(Lab.current)
        folder = lab.folder + "/door"
        if FileManager.default.fileExists(atPath: folder) { return }
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        try FrontDoorTests.server.write(toFile: folder + "/server.py", atomically: true, encoding: .utf8)
        // The image takes its programs from the host's /usr.
        let script = """
            set -e; cd "$1"; htpasswd -nbB ann secret >users; cp "$2" image.tar; ln -s usr/lib usr/lib64 .
            tar -rf image.tar lib lib64 server.py
            for name in own next; do
                openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=$name -keyout - \\
                    -addext subjectAltName=DNS:own.test,DNS:h2.test >$name.pem
            done
            """
        let made = try Command.run(["sh", "-c", script, "sh", folder, try TestImage.archive()])
        try #require(made.status == 0, "\(made.errors)")
        try lab.on("n2", "image", "import", "--change", "EXPOSE 8080", folder + "/image.tar", "web:1")
    }

    /// - Parameters:
    ///   - keys: further keys of the service `web`.
    ///   - others: further services.
    /// - Returns: all that the command printed.
    @discardableResult
    func deploy(
        _ keys: String, version: Int = 1, port: Int = 8080, pem: String = "own", others: String = ""
    ) throws -> String {
        let text = """
            x-task: &task
              image: web:1
              volumes: ["/usr:/usr:ro"]
              deploy: {placement: {constraints: [node.hostname==n2]}, update_config: {monitor: 100ms}}
            services:
              web: {<<: *task, command: /usr/bin/python3 -IS /server.py \(port), environment: [VERSION=\(version)], \(keys)}
              \(others)
            secrets: {users: {file: ./users}, own: {file: ./\(pem).pem, name: \(pem)}}
            """
        try text.write(toFile: folder + "/compose.yml", atomically: true, encoding: .utf8)
        let result = try lab.exec(
            "n1",
            [
                "swarmctl", "stack", "deploy", "--prune", "--resolve-image", "never", "-c", folder + "/compose.yml",
                "shop",
            ])
        try #require(result.status == 0, "\(result)")
        return result.output + result.errors
    }

    /// - Returns: the response with its head; empty if there is none.
    func get(_ url: String, at node: String = "n2", _ options: String...) throws -> String {
        let curl = ["curl", "-si", "--max-time", "20", "--path-as-is", "--connect-to", "::\(lab.address(of: node)):"]
        return try lab.exec("outside", curl + options + [url]).output
    }

    private func status(_ response: String) -> Int? {
        response.split(separator: " ").dropFirst().first.flatMap { Int($0) }
    }

    /// Sends each text in turn on one connection, and returns what comes back until it closes.
    private func raw(_ texts: String...) throws -> String {
        let script = """
            import socket, sys
            peer = socket.create_connection((sys.argv[1], 80), timeout=20)
            for text in sys.argv[2:]:
                peer.sendall(text.encode())
                print(peer.recv(4096).decode())
            """
        return try lab.exec("outside", ["/usr/bin/python3", "-c", script, lab.address(of: "n2")] + texts).output
    }

    @Test func aPublishedPortBecomesAHostNameOnEveryNodeThatHasThePortsFree() throws {
        try deploy(#"ports: ["80:8080"]"#)
        let other = try lab.start("n2", ["busybox", "httpd", "-f", "-p", "443"], output: folder + "/other.log")
        try lab.waitUntil("the other program listens") {
            try lab.exec("n2", ["ss", "-Hltn", "sport = 443"]).output != ""
        }
        let printed = try deploy("x-http: shop.test")
        #expect(printed.contains("ports 80 and 443") && printed.contains("http://shop.test: "), "\(printed)")
        #expect(printed.contains("port 443 is in use by busybox (pid \(other))"), "\(printed)")
        #expect(try get("http://shop.test/a", at: "n1").contains("version 1, /a"))

        try lab.stop(other, on: "n2")
        try lab.waitUntil("n2 relays") { try get("http://shop.test/").contains("version 1") }
        for node in lab.nodes {
            let response = try get("http://shop.test/", at: node, "-H", "X-Forwarded-For: 192.0.2.1")
            #expect(
                response.contains("x-forwarded-for: \(lab.address(of: "outside"))\n") && !response.contains("192.0.2.1")
            )
        }
        let byIPv6 = try lab.exec("n2", ["curl", "-s", "-H", "Host: shop.test", "http://[::1]/"]).output
        #expect(byIPv6.contains("x-forwarded-for: ::1\n"))
        #expect(status(try get("http://other.test/")) == 404)

        try lab.on("n1", "http", "set", "--trusted-proxy", lab.address(of: "outside"))
        try lab.waitUntil("a named proxy is believed") {
            try get("http://shop.test/", "-H", "X-Forwarded-For: 192.0.2.1").contains("x-real-ip: 192.0.2.1")
        }
        let second = try lab.exec(
            "n1",
            ["swarmctl", "service", "create", "--no-resolve-image", "--name", "b", "--http", "shop.test", "web:1"])
        #expect(second.errors.contains("shop.test is already served by service 'shop_web'"), "\(second)")
    }

    @Test func routesGuardTheirRequests() throws {
        try deploy(
            """
            x-http: [{host: [shop.test, "*.shop.test"], redirect_from: old.test, max_body: 1k, headers: {X-A: "%[src] 'b' # $$c"}}, \
            {host: shop.test, path: /admin, strip_path: true, auth: users}, {host: rate.test, rate: 2/h}, \
            {host: shop.test, path: /login, rate: 2/h}, {host: api.test, path: /api}]
            """,
            others: "other: {<<: *task, command: busybox httpd -f -p 8080, init: true, "
                + "x-http: {host: shop.test, path: /other-service, auth: users}}")
        try lab.on("n1", "http", "set", "--trusted-proxy", lab.address(of: "outside"))
        try lab.waitUntil("the routes are there, and a trusted proxy's header passes") {
            try get("http://a.shop.test/", "-H", "X-Original-URL: /a").contains("x-original-url: /a")
        }
        #expect(try get("http://shop.test/").contains("x-a: %[src] 'b' # $c\r\n"))
        #expect(try get("http://old.test/a?b").contains("location: http://shop.test/a?b\r\n"))
        for path in ["/admin", "/admin//", "/%61dmin", "/admin;x"] {
            #expect(status(try get("http://shop.test" + path)) == 401)
        }
        for path in ["/x/../admin", #"/x;\..\admin"#, "/;x%2fy/admin", "/admin%00"] {
            #expect(status(try get("http://shop.test" + path)) == 400)
        }
        try expectNoWayAroundTheLogin()
        #expect(try get("http://shop.test/admin/a", "-u", "ann:secret").contains("version 1, /a,"))
        #expect(status(try get("http://shop.test/", "-d", String(repeating: "x", count: 2000))) == 413)
        #expect(
            status(
                try get(
                    "http://shop.test/", "-d", String(repeating: "x", count: 2000), "-H", "Transfer-Encoding: chunked"))
                == 413)
        #expect(try (1...3).map { _ in status(try get("http://rate.test/")) } == [200, 200, 429])
        #expect(try lab.api("n1", "/metrics").contains(#"{host="rate.test",service_name="shop_web",code="4xx"} 1"#))

        let head = "POST / HTTP/1.1\r\nHost: shop.test\r\n"
        for rest in ["Content-Length: 1\r\nContent-Length: 2", "Transfer-Encoding: chunked, x", "Host: old.test"] {
            #expect(try [400, 422, 501].contains(status(raw(head + rest + "\r\n\r\n"))), "\(rest)")
        }
        #expect(status(try raw(head + "X-A: " + String(repeating: "x", count: 40_000) + "\r\n\r\n")) == 400)
        #expect(status(try raw(head)) == 408, "a slow client")

        try lab.waitUntil("the curves show n1's requests and n2's task", seconds: 120) {
            _ = try get("http://shop.test/")
            let hosts = try curves(of: "n1")["Hosts"] as? [[String: Any]] ?? []
            let requests = hosts.first { $0["Host"] as? String == "shop.test" }?["Requests"]
            return try [requests, curves(of: "n2")["CPU"]].allSatisfy { values in
                (values as? [Any] ?? []).contains { ($0 as? NSNumber)?.doubleValue ?? 0 > 0 }
            }
        }
    }

    /// `shop.test/admin` has a login, and `a.shop.test` leads to the same task, which accepts any upgrade.
    private func expectNoWayAroundTheLogin() throws {
        func request(_ target: String, host: String = "shop.test", _ headers: String = "") -> String {
            "GET \(target) HTTP/1.1\r\nHost: \(host)\r\n\(headers)\r\n"
        }
        let login = "Authorization: Basic YW5uOnNlY3JldA==\r\n"
        for target in ["//admin/", "//x/admin", #"/\x/admin"#, "/ADMIN", "/%2561dmin", "/ad%09min", "/admin%3f"] {
            #expect(status(try raw(request(target))) == 401, "\(target)")
            #expect(status(try raw(request(target, login))) == 200, "\(target)")
        }
        for target in ["/admin#", "x/admin", "http://a.shop.test/", "/x/%252e%252e/admin"] {
            #expect(status(try raw(request(target))) == 400, "\(target)")
        }
        let merged = [
            ("a.shop.test", "/shop.test/admin"), ("shop.test", "/static/app.js"), ("shop.test", "/a%2f@b/admin"),
            ("api.test", "/api/x"),
        ]
        for (host, path) in merged { #expect(try get("http://\(host)/\(path)").contains("version 1, \(path),")) }
        let limited = ["/Login", "//x/login", "/login", "/LOGIN", "/other"]
        #expect(try limited.map { status(try get("http://shop.test" + $0)) } == [200, 200, 429, 429, 200])
        let named = [
            ("shop.test/", "/Admin", false), ("shop.test/", "/x%3f/../admin", false), ("api.test/api", "/admin", false),
            ("a.shop.test/", "http://shop.test/admin", false), ("api.test/api", "https://api.test/api/x?y", true),
        ]
        for (url, value, passes) in named {
            let response = try get("http://" + url, "-H", "X-Original-URL: " + value)
            #expect(status(response) == 200 && response.contains("x-original-url") == passes, "\(value)")
        }
        #expect(try raw(request(#"/admin/\x/y"#, login)).contains("version 1, /x/y,"))
        #expect(status(try raw(request("/Other-Service"))) == 401)
        let foreign = try raw(request("/Other-Service", login))
        #expect(status(foreign) == 200 && !foreign.contains("authorization"))
        for (host, name) in [("shop.test", "tcp"), ("a.shop.test", "DERP")] {
            let upgrade = request("/", host: host, "Connection: upgrade\r\nUpgrade: \(name)\r\n")
            #expect(try raw(upgrade, "echo\n").contains("ECHO"), "\(name)")
        }
        #expect(status(try raw(request("/admin", host: "a.shop.test:@shop.test"))) == 400)
        #expect(status(try raw(request("/Administrator//100%25?a=//b"))) == 200)
        #expect(status(try raw("CONNECT shop.test:80 HTTP/1.1\r\nHost: shop.test:80\r\n\r\n")) == 405)
        for name in ["h2c", "x\r\nUpgrade: H2C", "TLS/1.0", "SPDY/3.1", "DERP"] {
            let headers = "Connection: Upgrade, HTTP2-Settings\r\nHTTP2-Settings: AA\r\nUpgrade: \(name)\r\n"
            let response = try raw(request("/", headers))
            #expect(status(response) == 200 && !response.lowercased().contains("http2-settings: "), "\(name)")
        }
        let key = "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n"
        let webSocket = request("/", "Connection: upgrade\r\nUpgrade: websocket, h2c\r\n" + key)
        #expect(try raw(webSocket, "echo\n").contains("ECHO"))
    }

    /// The curves of the service `web` on a node, as the manager relays them.
    private func curves(of node: String) throws -> [String: Any] {
        let id = try lab.on("n1", "node", "inspect", node, "--format", "{{.ID}}")
        let answer = try lab.api("n1", "/nodes/\(id)/curves?service=shop_web")
        return try JSONSerialization.jsonObject(with: Data(answer.utf8)) as? [String: Any] ?? [:]
    }

    @Test func tlsAndStreamsPassTheRelay() throws {
        let routes = "x-http: [{host: shop.test}, {host: own.test, certificate: own}]"
        let others =
            "h2: {<<: *task, command: /usr/sbin/nghttpd --no-tls 8080, init: true, x-http: {host: h2.test, protocol: grpc, certificate: own}}"
        #expect(try deploy(routes, others: others).contains("https://own.test: "))
        let trust = "--cacert"
        try lab.waitUntil("TLS is served") {
            try get("https://own.test/", trust, folder + "/own.pem").hasPrefix("HTTP/2 200")
        }
        #expect(try get("http://own.test/a").contains("location: https://own.test/a\r\n"))
        #expect(try get("https://h2.test/server.py", trust, folder + "/own.pem").contains("server: nghttpd"))
        let keys = try lab.exec("n2", ["grep", "-rl", "PRIVATE KEY", "/run/swarm/network/http"])
        #expect(keys.status == 1, "a relay has no keys: \(keys)")

        // The key and its answer are the example of RFC 6455.
        let upgrade =
            "GET / HTTP/1.1\r\nHost: shop.test\r\nConnection: upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"
        #expect(try raw(upgrade, "echo\n").contains("ECHO"))
        #expect(try raw(upgrade.replacingOccurrences(of: "websocket", with: "tcp"), "echo\n").contains("ECHO"))
        #expect(try get("http://shop.test/", "--http2").hasPrefix("HTTP/1.1 200"))
        #expect(try get("http://shop.test/events", "-N", "--max-time", "10").contains("data: first"))
        _ = try Command.run(["truncate", "-s", "50M", folder + "/large"])
        #expect(try get("http://shop.test/", "-T", folder + "/large").contains("52428800 bytes"))

        try deploy(routes, pem: "next", others: others)
        try lab.waitUntil("the next certificate is served") {
            status(try get("https://own.test/", trust, folder + "/next.pem")) == 200
        }
    }

    /// HAProxy's master takes no commands during a reload. Here it is stopped for longer than an update takes.
    @Test func anOldTaskServesUntilASlowProxyHasLeftIt() throws {
        let keys =
            "x-http: shop.test, deploy: {placement: {constraints: [node.hostname==n2]}, "
            + "update_config: {order: start-first, monitor: 100ms}}"
        try deploy(keys)
        try lab.waitUntil("the task serves") { try get("http://shop.test/", at: "n1").contains("version 1") }
        let script = """
            master=$(pgrep --oldest --ns $$ --nslist mnt -x haproxy) && kill -STOP $master || exit
            swarmctl service update --detach --no-resolve-image --env-add VERSION=2 shop_web >&2
            timeout 13 sh -c 'while sleep 0.2; do curl -sf -m 9 -H "Host: shop.test" "$0" || echo lost; done' "$1"
            kill -CONT $master
            """
        let result = try lab.exec("n1", ["sh", "-c", script, "sh", "http://\(lab.address(of: "n1"))/"])
        #expect(result.output.contains("version 1") && !result.output.contains("lost"), "\(result.errors)")
        try lab.waitUntil("the next task serves") { try get("http://shop.test/", at: "n1").contains("version 2") }
    }

    @Test func noRequestIsLostWhenTheOnlyTaskChangesItsPortOrTheDaemonsDie() throws {
        try deploy("x-http: shop.test", version: 0)
        let (stop, log) = (folder + "/stop", folder + "/requests")
        let loop =
            #"while [ ! -e "$1" ]; do curl -s -m 40 -H 'Host: shop.test' "$2" | grep -o '^version .' || echo lost; done; echo end"#
        _ = try lab.start("outside", ["sh", "-c", loop, "sh", stop, "http://\(lab.address(of: "n2"))/"], output: log)
        func answers() throws -> [Substring] { try String(contentsOfFile: log, encoding: .utf8).split(separator: "\n") }
        func awaitAnswers() throws {
            let before = try answers().count
            try lab.waitUntil("requests go on") { try answers().count > before + 5 }
        }
        try lab.waitUntil("requests begin") { try !answers().isEmpty }
        try deploy("x-http: {host: shop.test, port: 81}", version: 2, port: 81)
        try awaitAnswers()
        let workers = { try lab.exec("n1", ["sh", "-c", "pgrep --ns $$ --nslist mnt -x haproxy"]).output }
        let before = try workers()
        for node in lab.nodes { try lab.lab("kill", node) }
        try awaitAnswers()
        for node in lab.nodes { try lab.lab("start", node) }
        try lab.waitUntil("the nodes are back") { try !lab.on("n1", "node", "ls").contains("Down") }
        try awaitAnswers()
        try "".write(toFile: stop, atomically: true, encoding: .utf8)
        try lab.waitUntil("the requests end") { try answers().last == "end" }
        #expect(Set(try answers()) == ["version 0", "version 2", "end"])
        #expect(
            try !before.isEmpty && Set(workers().split(separator: "\n")).isSubset(of: before.split(separator: "\n")))

        // Without swarmd, the keeper restarts the proxy while the connection waits.
        try lab.lab("kill", "n1")
        _ = try lab.exec("n1", ["sh", "-c", "pkill -KILL --ns $$ --nslist mnt -x haproxy"])
        #expect(try get("http://shop.test/", at: "n1").contains("version 2"))
        try lab.lab("start", "n1")
    }

    @Test func aHeldRequestEndsWithItsClientAndCountsOnce() throws {
        try lab.on(
            "n1", "service", "create", "--detach", "--no-resolve-image", "--name", "held", "--http", "held.test",
            "--constraint", "node.labels.held==true", "--init", "web:1", "busybox", "httpd", "-f", "-p", "8080")
        defer { _ = try? lab.on("n1", "service", "rm", "held") }
        /// The responses by class, from 1xx to 5xx.
        func counts() throws -> [Int] {
            try lab.api("n1", "/metrics").split(separator: "\n")
                .filter { $0.hasPrefix(#"swarm_http_responses_total{host="held.test""#) }
                .compactMap { $0.split(separator: " ").last.flatMap { Int($0) } }
        }
        let url = "http://held.test/server.py"
        try lab.waitUntil("the route is there") { try !counts().isEmpty }
        #expect(try get(url, at: "n1", "--max-time", "1") == "")
        #expect(try get(url, at: "n1", "--max-time", "1", "-d", "body") == "")
        try lab.waitUntil("both have ended") { try counts() == [0, 0, 0, 2, 0] }
        try lab.on("n1", "node", "update", "--label-add", "held=true", "n2")
        #expect(status(try get(url, at: "n1")) == 200)
        try lab.waitUntil("the answer counts once") { try counts() == [0, 1, 0, 2, 0] }
    }

    @Test func thePortsAreFreeAgainWithoutAHost() throws {
        try deploy("x-http: shop.test")
        try lab.on("n1", "stack", "rm", "shop")
        for node in lab.nodes {
            try lab.waitUntil("nothing listens on \(node)") {
                try lab.exec(node, ["ss", "-Htln", "sport = 80 or sport = 443"]).output.isEmpty
            }
        }
    }
}

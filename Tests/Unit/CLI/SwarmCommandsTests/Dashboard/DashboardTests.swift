import ClusterModel
import ClusterState
import DashboardPage
import DockerSchema
import EngineFakes
import Foundation
import NIOCore
import NIOHTTP1
import Primitives
import Testing

@testable import Dashboard
@testable import Operations
@testable import StackClient
@testable import SwarmClient

/// The cluster data that the page receives, and the changes that it makes.
@Suite struct DashboardTests {
    /// A browser with a valid session.
    private struct Browser {
        let server: DashboardServer
        let cookie: String

        init(_ engine: FakeEngine) async throws {
            server = DashboardServer(
                try EngineClient(host: "unix://\(engine.socketPath)", environment: [:]))
            let answer = await Browser.send("GET", server.link, "", "", server)
            #expect(answer.status == .seeOther)
            let set = try #require(answer.fields.first { $0.0 == "Set-Cookie" }?.1)
            cookie = String(set.prefix { $0 != ";" })
        }

        func callAsFunction(_ method: String, _ path: String, _ body: String = "") async -> DashboardAnswer {
            await Browser.send(method, path, body, cookie, server)
        }

        private static func send(
            _ method: String, _ path: String, _ body: String, _ cookie: String, _ server: DashboardServer
        ) async -> DashboardAnswer {
            var head = HTTPRequestHead(version: .http1_1, method: HTTPMethod(rawValue: method), uri: path)
            head.headers = ["Host": "127.0.0.1:8000", "Origin": "http://127.0.0.1:8000", "Cookie": "x=y; \(cookie)"]
            return await server.answer(to: DashboardRequest(head: head, body: Array(body.utf8)))
        }

        func get<Value: Decodable>(_ path: String, as type: Value.Type = Value.self) async throws -> Value {
            let answer = await self("GET", path)
            guard case .whole(let bytes) = answer.body, answer.status == .ok else { throw CommandFailure("\(answer)") }
            return try DockerJSON.decode(type, from: bytes)
        }
    }

    private func service(_ engine: FakeEngine) async throws -> Service {
        try #require(try await engine.cluster.tables().service(named: "web"))
    }

    @Test func `The dashboard shows the cluster and changes services and nodes`() async throws {
        try await FakeEngine.serve { engine in
            let created = try await CommandLineTool.swarmctl(
                "service", "create", "-d", "--no-resolve-image", "--name", "web", "--replicas", "2", "web:1", on: engine
            )
            #expect(created.status == 0, "\(created)")
            let browser = try await Browser(engine)
            let id = try await service(engine).id.description
            let picture = try await browser.get("/cluster", as: DashboardOverview.self)
            #expect(picture.nodes.map { $0["Hostname"] } == ["n1"])
            let row = try #require(picture.services.first)
            #expect(row["ID"] == id && row["Name"] == "web" && row["Replicas"] == "2/2" && row["Scale"] == "2")

            let changes = [
                ("scale", #"{"replicas": 3}"#), ("image", #"{"image": "web:2"}"#), ("rollback", "{}"),
            ]
            for (what, wish) in changes {
                let answer = await browser("POST", "/services/\(id)/\(what)", wish)
                #expect(answer.status == .ok, "\(what): \(answer)")
                let spec = try await service(engine).spec
                #expect(spec.mode == .replicated(3), "\(what)")
                #expect(spec.task.container.image.hasPrefix("web:2") == (what == "image"), "\(what)")
            }
            let inside = try await browser.get("/services/\(id)", as: DashboardService.self)
            #expect(inside.tasks.count { $0["DesiredState"] == "Running" } == 3)
            let node = try #require(picture.nodes.first?["ID"])
            let drained = await browser("POST", "/nodes/\(node)/availability", #"{"availability": "drain"}"#)
            #expect(drained.status == .ok)
            #expect(try await engine.cluster.tables().nodes.sorted.first?.spec.availability == .drain)
            // The daemon's error reaches the page.
            let unknown = await browser("GET", "/services/nobody")
            #expect(unknown.status == .notFound)
        }
    }

    /// The dashboard retries as swarmctl(1) does.
    @Test func `A change succeeds despite a concurrent write`() async throws {
        try await FakeEngine.serve { engine in
            _ = try await CommandLineTool.swarmctl(
                "service", "create", "-d", "--no-resolve-image", "--name", "web", "web:1", on: engine)
            let browser = try await Browser(engine)
            let id = try await service(engine).id.description
            for (what, wish) in [("scale", #"{"replicas": 3}"#), ("image", #"{"image": "web:2"}"#), ("rollback", "{}")]
            {
                await engine.cluster.interfere(times: 1)
                let answer = await browser("POST", "/services/\(id)/\(what)", wish)
                #expect(answer.status == .ok, "\(what): \(answer)")
            }
            #expect(try await service(engine).spec.mode == .replicated(3))
        }
    }

    @Test func `A completed service is not flagged as short of replicas`() async throws {
        try await FakeEngine.serve { engine in
            await engine.cluster.completeTasks(of: "job:1")
            for (name, image) in [("done", "job:1"), ("web", "web:1")] {
                let created = try await CommandLineTool.swarmctl(
                    "service", "create", "-d", "--no-resolve-image", "--name", name, "--restart-condition", "none",
                    image, on: engine)
                #expect(created.status == 0, "\(created)")
            }
            let browser = try await Browser(engine)
            let rows = try await browser.get("/cluster", as: DashboardOverview.self).services
            #expect(
                rows.map { $0["Replicas"] } == ["0/1 (1 completed)", "1/1"] && rows.allSatisfy { $0["Short"] == nil })
        }
    }

    @Test func `A permanently failed job is flagged, a completed one is not`() async throws {
        try await FakeEngine.serve { engine in
            await engine.cluster.failTasks(with: "no such image", of: "bad:1")
            for (name, image) in [("bad", "bad:1"), ("good", "good:1")] {
                let created = try await CommandLineTool.swarmctl(
                    "service", "create", "-d", "--no-resolve-image", "--name", name, "--mode", "replicated-job",
                    "--restart-condition", "none", image, on: engine)
                #expect(created.status == 0, "\(created)")
            }
            let rows = try await Browser(engine).get("/cluster", as: DashboardOverview.self).services
            #expect(rows.map { $0["Name"] } == ["bad", "good"] && rows.map { $0["Short"] } == ["yes", nil], "\(rows)")
        }
    }

    @Test func `An event names what has changed, and nothing that is empty`() {
        func text(_ changes: [String: String]) -> String {
            let attributes = changes.merging(["name": "web"]) { first, _ in first }
            return EngineClient.text(
                of: Docker.Event(type: "service", action: "update", id: "a", attributes: attributes, nanoseconds: 0))
        }
        #expect(
            text(["updatestate.old": "", "updatestate.new": "updating"]) == "service update web updatestate=updating")
        #expect(
            text(["updatestate.old": "completed", "updatestate.new": "", "image.old": "web:1", "image.new": "web:2"])
                == "service update web image=web:2")
    }

    @Test func `A broken event stream reports its error`() async throws {
        try await FakeEngine.serve { engine in
            let client = try EngineClient(host: "unix://\(engine.socketPath)", environment: [:])
            let lines = try await client.eventLines(since: nil)
            while await engine.cluster.followerCount == 0 { try await Task.sleep(for: .milliseconds(5)) }
            await engine.cluster.breakEvents(with: Failure(.resourceExhausted, "too slow"))
            let failure = await #expect(throws: CommandFailure.self) { for try await _ in lines {} }
            #expect(failure?.message == "too slow")
        }
    }

    @Test func `Log lines carry timestamps`() async throws {
        try await FakeEngine.serve { engine in
            _ = try await CommandLineTool.swarmctl(
                "service", "create", "-d", "--no-resolve-image", "--name", "web", "web:1", on: engine)
            let client = try EngineClient(host: "unix://\(engine.socketPath)", environment: [:])
            let pieces = try await client.logLines(of: .service("web"), DashboardLogQuery())
            for try await piece in pieces {
                let line = try DockerJSON.decode(DashboardLine.self, from: piece)
                #expect(Timestamp(rfc3339: line.time ?? "") != nil && line.text == "hello", "\(line)")
                break
            }
        }
    }

    @Test func `The CSP allows only same-origin scripts, and the page injects no markup`() {
        let head = String(buffer: DashboardAnswer.text("no", .forbidden).head)
        #expect(head.hasPrefix("HTTP/1.1 403 Forbidden\r\n") && head.hasSuffix("\r\n\r\n"))
        #expect(head.contains("\r\nContent-Security-Policy: default-src 'none'; script-src 'self';"))
        // A namespace, the text of a QR code, examples in forms, and the link of a published port. Nothing loads them.
        let texts = [
            "http://www.w3.org/2000/svg", "otpauth://totp/", "https://user:password@store.example.com/path",
            "https://ntfy.example/topic", "https://api.telegram.org/botTOKEN/", "smtp://USER@SERVER",
            "://${nodeHost()}:${number}/",
        ]
        // Data from the cluster is never interpreted as markup.
        for file in DashboardFile.all where !["xterm.", "codemirror."].contains(where: file.name.hasPrefix) {
            let text = texts.reduce(String(decoding: file.bytes, as: UTF8.self)) { $0.replacing($1, with: "") }
            for word in ["innerHTML", "outerHTML", "insertAdjacentHTML", "document.write", "eval(", "://", "url("] {
                #expect(!text.contains(word), "\(word) in \(file.name)")
            }
        }
    }

    @Test func `The program contains every file that the page loads`() throws {
        let callback = String(decoding: try #require(DashboardFile("oidc.html")).bytes, as: UTF8.self)
        let named = (DashboardFile.pageText + callback).matches(of: /(?:src|href)="([a-z.]+)"/).map { String($0.1) }
        let libraries = ["xterm.js", "xterm.css", "codemirror.js", "codemirror.css"]
        #expect(Set(named + ["page.html", "oidc.html"] + libraries) == Set(DashboardFile.all.map(\.name)))
        let xterm = String(decoding: try #require(DashboardFile("xterm.js")).bytes, as: UTF8.self)
        #expect(xterm.contains("@license MIT"))
        // Version 3.8 is bundled by embed.py; version 5 needs its canvas add-on.
        #expect(xterm.contains("window.Terminal = ") || xterm.contains(".CanvasAddon="))
    }

    @Test func `Trouble is listed with its reason, its beginning and the task that failed`() async throws {
        try await FakeEngine.serve { engine in
            await engine.cluster.failTasks(with: "no such image", of: "bad:1")
            for (name, image) in [("bad", "bad:1"), ("good", "good:1")] {
                _ = try await CommandLineTool.swarmctl(
                    "service", "create", "-d", "--no-resolve-image", "--name", name, "--restart-condition", "none",
                    image, on: engine)
            }
            let troubles = try await Browser(engine).get("/cluster", as: DashboardOverview.self).troubles
            #expect(troubles.map { [$0.name] + $0.reasons } == [["bad", "bad.1: no such image"]])
            #expect(troubles.allSatisfy { $0.isFailure && Timestamp(rfc3339: $0.since ?? "") != nil }, "\(troubles)")
        }
    }

    @Test func `The picture has each task, and a drain names those that stop`() async throws {
        try await FakeEngine.serve { engine in
            _ = try await CommandLineTool.swarmctl(
                "service", "create", "-d", "--no-resolve-image", "--name", "shop_web", "--replicas", "10", "--label",
                "com.docker.stack.namespace=shop", "web:1", on: engine)
            let browser = try await Browser(engine)
            let node = try #require(try await browser.get("/cluster", as: DashboardOverview.self).nodes.first?["ID"])
            let tasks = try await browser.get("/tasks", as: [DashboardTask].self)
            let names = (1...10).map { "shop_web.\($0)" }
            #expect(tasks.map(\.name) == names)
            #expect(tasks.allSatisfy { $0.stack == "shop" && $0.node == node && $0.state == "running" }, "\(tasks)")
            #expect(try await browser.get("/nodes/\(node)/tasks", as: [DashboardTask].self) == tasks)
            let cost = try await browser.get("/nodes/\(node)/drain", as: [String].self)
            #expect(cost.first == "These tasks stop here: \(names.joined(separator: ", ")).")
        }
    }

    @Test func `The picture of a large cluster has some nodes, those in trouble first`() {
        let nodes = (0..<5_000).map { "n\($0)" }
        #expect(DashboardOverview.pictured(among: nodes, troubled: ["n70"], tasks: 0) == nil)
        #expect(DashboardOverview.pictured(among: nodes, troubled: ["n70"], tasks: 10_000) == nil)
        #expect(DashboardOverview.pictured(among: nodes, troubled: ["n70"], tasks: 20_000_000) == ["n70", "n0"])
        #expect(DashboardOverview.pictured(among: nodes, troubled: [], tasks: 20_000)?.count == 100)
        #expect(DashboardOverview.pictured(among: ["a", "b"], troubled: [], tasks: 1_000_000) == ["a"])
    }

    @Test func `A restart replaces the tasks and keeps the spec`() async throws {
        try await FakeEngine.serve { engine in
            _ = try await CommandLineTool.swarmctl(
                "service", "create", "-d", "--no-resolve-image", "--name", "web", "web:1", on: engine)
            let before = try await service(engine)
            let answer = try await Browser(engine)("POST", "/services/\(before.id)/restart", "{}")
            #expect(answer.status == .ok, "\(answer)")
            var expected = before.spec
            expected.task.forceUpdate += 1
            #expect(try await service(engine).spec == expected)
        }
    }

    @Test func `Only a browser that is logged in may send a large request`() async throws {
        try await FakeEngine.serve { engine in
            let browser = try await Browser(engine)
            func limit(cookie: String) -> Int {
                let head = HTTPRequestHead(version: .http1_1, method: .POST, uri: "/", headers: ["Cookie": cookie])
                return browser.server.bodyLimit(of: DashboardRequest(head: head))
            }
            #expect(limit(cookie: browser.cookie) == DashboardLimits.draftBytes)
            #expect(limit(cookie: browser.cookie + "0") == DashboardLimits.requestBytes)
        }
    }

    /// Uses curl(1) in place of a browser.
    @Test(.timeLimit(.minutes(5))) func `The command prints a link that works once`() async throws {
        try await FakeEngine.serve { engine in
            // The dashboard runs until the test types Enter.
            let line = "\(CommandLineTool.swarmctl.path) dashboard & read word; kill $!"
            let session = try TerminalSession(CommandLineTool(path: "/bin/sh"), ["-c", line], on: engine)
            while !session.text.contains("\n") { try await Task.sleep(for: .milliseconds(5)) }
            let link = session.text.trimmingCharacters(in: .whitespacesAndNewlines)
            #expect(link.hasPrefix("http://127.0.0.1:"), "\(link)")
            let curl = CommandLineTool(path: "/usr/bin/curl")
            let jar = engine.socketPath + ".cookies"
            // A HEAD request does not consume the link.
            let refused = try await curl("-sS", "-I", link, on: engine)
            #expect(refused.stdout.hasPrefix("HTTP/1.1 403 "), "\(refused)")
            let page = try await curl("-sS", "-L", "-c", jar, "-b", jar, link, on: engine)
            #expect(page.stdout == DashboardFile.pageText, "\(page)")
            let address = String(link.prefix { $0 != "?" })
            // With these options, curl(1) would show a body if the server sent one.
            let head = try await curl(
                "-sS", "-i", "-X", "HEAD", "--ignore-content-length", "-b", jar, address, on: engine)
            #expect(head.stdout.hasPrefix("HTTP/1.1 200 ") && head.stdout.hasSuffix("\r\n\r\n"), "\(head)")
            #expect(head.stdout.contains("\r\nContent-Length: \(DashboardFile.pageText.utf8.count)\r\n"), "\(head)")
            #expect(try await curl("-sS", "-b", jar, address + "cluster", on: engine).stdout.contains("\"n1\""))
            // These routes collect a command's output, which the optimizer can get wrong.
            func post(_ path: String, _ draft: StackDraft) async throws -> String {
                let body = String(decoding: try DockerJSON.encode(draft), as: UTF8.self)
                return try await curl(
                    "-sS", "-b", jar, "-H", "Origin: \(address.dropLast())", "-d", body, address + path, on: engine
                ).stdout
            }
            var draft = StackDraft(name: "shop", compose: "services: {web: {image: 'web:1'}}")
            let preview = try await post("stack/preview", draft)
            draft.seen = try DockerJSON.decode(StackDraftPreview.self, from: Array(preview.utf8)).seen
            let progress = try await post("stack/deploy", draft)
            #expect(progress.hasSuffix("{\"done\":true}\n"), "\(progress)")
            let source = try await curl("-sS", "-b", jar, address + "stack?name=shop", on: engine)
            #expect(source.stdout.contains("web:1"), "\(source)")
            #expect(try await curl("-sS", link, on: engine).stdout.hasPrefix("open the link"))
            try session.type("\r")
            #expect(await session.end() == 0)
        }
    }
}

extension DashboardFile {
    static var pageText: String { String(decoding: DashboardFile("")?.bytes ?? [], as: UTF8.self) }
}

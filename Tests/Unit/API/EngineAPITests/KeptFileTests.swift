import AccessSchema
import ClusterModel
import ClusterState
import DockerSchema
import EngineFakes
import Primitives
import Testing

/// Deploys the service `shop_app` as `swarmctl` does.
private struct Shop {
    let teams: TwoTeams
    private var count: UInt128 = 0

    static let agent = "User-Agent: \(SpecClient.ownAgent)\r\n"
    static let bind = #", "Mounts": [{"Type": "bind", "Source": "/srv/shop", "Target": "/data"}]"#

    static func serve(_ body: @Sendable (inout Shop) async throws -> Void) async throws {
        try await TwoTeams.serve(executesPlans: true) { teams in
            var shop = Shop(teams)
            _ = try await shop.ask(.admin, "DELETE /services/shop_web")
            try await body(&shop)
        }
    }

    private init(_ teams: TwoTeams) { self.teams = teams }

    static func files(_ text: String, path: String = "/home/ann/shop/compose.yaml") -> WrittenFiles {
        var files = WrittenFiles()
        (files.folder, files.values) = ("/home/ann/shop", ["LEVEL": "info", "TAG": "1"])
        files.files = [WrittenFiles.File(path: path, content: Array(text.utf8) + [0xff])]
        return files
    }

    static func spec(_ image: String, container: String = "") -> String {
        """
        {"Name": "shop_app", "Labels": {"com.docker.stack.namespace": "shop", "com.docker.stack.image": "\(image)"},
        "TaskTemplate": {"ContainerSpec": {"Image": "\(image)"\(container)}}}
        """
    }

    /// The body of a successful answer.
    @discardableResult
    func ask(_ role: TwoTeams.Role, _ request: String, _ body: String = "", headers: String = agent) async throws
        -> [UInt8]
    {
        let text = try await teams.text(role, request, body, headers: headers)
        try #require(text.hasPrefix("HTTP/1.1 2"), "\(request): \(text)")
        return Array((text.split(separator: "\r\n\r\n", maxSplits: 1).dropFirst().first ?? "").utf8)
    }

    enum End { case success, rollback }

    /// - Parameter image: nil for a plan that changes nothing.
    mutating func deploy(
        _ files: WrittenFiles?, image: String?, container: String = "", by role: TwoTeams.Role = .admin,
        end: End = .success
    ) async throws {
        count += 1
        let id = DeploymentID(value: 500 + count)
        let headers = Self.agent + "X-Swarm-Deployment: \(id)\r\n"
        let start = #"{"ID": "\#(id)", "Number": 1, "Phase": "applying", "WantsTurn": true}"#
        try await ask(role, "POST /stacks/shop/deployments", start)
        let action = try await tables.service(named: "shop_app") == nil ? "create" : "update"
        let step = image.map { #""\#(action)", "Service": {"Spec": \#(Self.spec($0, container: container))}"# }
        let json = String(decoding: try DockerJSON.encode(files.map { KeptFiles($0) }), as: UTF8.self)
        let plan = #"{"Services": [{"Name": "shop_app", "Action": \#(step ?? "\"keep\"")}], "Files": \#(json)}"#
        try await ask(role, "POST /stacks/shop/deployments/\(id)/plan", plan, headers: headers)
        while try await tables.deployments[id]?.isExecuting == true {
            try await ask(role, "GET /stacks/shop/deployments/\(id)/events")
        }
        let record = try #require(try await tables.deployments[id])
        try #require(record.events.last?.kind == .finished, "\(record.events)")
        var outcome = #""Phase": "succeeded""#
        if end == .rollback {
            let path = "/stacks/shop/rollback?forget=1&own=1&to=\(record.returnTo ?? 0)"
            try await ask(role, "POST " + path, headers: headers)
            outcome = #""Phase": "failed", "RolledBack": true"#
        } else {
            let procedures = #"{"Procedures": [{"Service": "shop_app"}]}"#
            try await ask(role, "POST /stacks/shop/revisions", procedures, headers: headers)
        }
        let report = #"{"ID": "\#(id)", "Number": 2, "SeenEvents": \#(record.events.count), \#(outcome)}"#
        try await ask(role, "POST /stacks/shop/deployments", report)
    }

    func update(_ spec: String, headers: String = agent) async throws {
        let version = try await tables.service(named: "shop_app")?.meta.specVersion ?? 0
        try await ask(.admin, "POST /services/shop_app/update?version=\(version)", spec, headers: headers)
    }

    var tables: ClusterTables { get async throws { try await teams.cluster.tables() } }

    func view(_ role: TwoTeams.Role = .admin, revision: Int? = nil) async throws -> KeptFilesView {
        let query = revision.map { "?revision=\($0)" } ?? ""
        return try DockerJSON.decode(
            KeptFilesView.self, from: try await ask(role, "POST /stacks/shop/files/read" + query))
    }

    func text(_ role: TwoTeams.Role = .admin, revision: Int? = nil) async throws -> String? {
        let content = try await view(role, revision: revision).Files?.written().files.first?.content
        return content.map { String(decoding: $0.dropLast(), as: UTF8.self) }
    }

    /// The texts of all files in the state; sorted.
    func stored() async throws -> [String] {
        let contents: [[UInt8]] = try await tables.revisions.sorted.compactMap { $0.written?.files.first?.content }
        return contents.map { String(decoding: $0.dropLast(), as: UTF8.self) }.sorted()
    }
}

@Suite struct KeptFileTests {
    @Test func `Files belong to their revision, and return with it`() async throws {
        try await Shop.serve { shop in
            try await shop.deploy(Shop.files("one"), image: "web:1")
            #expect(try await shop.view().Files?.written() == Shop.files("one"))
            try await shop.deploy(Shop.files("two"), image: "web:2")
            #expect(try await shop.text() == "two")
            #expect(try await shop.text(revision: 1) == "one")
            try await shop.ask(.admin, "POST /stacks/shop/rollback")
            #expect(try await shop.text() == "one")
            #expect(try await shop.text(revision: 2) == "two")
            #expect(try await shop.stored() == ["one", "two"])
            #expect(try await shop.teams.status(.admin, "POST /stacks/shop/files/read?revision=9") == 404)
        }
    }

    @Test func `A comment makes no revision, and an unchanged deployment writes none`() async throws {
        try await Shop.serve { shop in
            try await shop.deploy(Shop.files("one"), image: "web:1")
            let first = try await shop.view()
            try await shop.deploy(Shop.files("comment"), image: nil)
            let second = try await shop.view()
            #expect(second.Revision == 1 && second.Version != first.Version)
            #expect(try await shop.stored() == ["comment"])
            let before = try await shop.tables
            try await shop.deploy(Shop.files("comment"), image: nil)
            let after = try await shop.tables
            #expect(after.revisions.sorted == before.revisions.sorted)
            #expect(try await shop.view() == second)
        }
    }

    @Test func `A failed deployment's rollback leaves the former files`() async throws {
        try await Shop.serve { shop in
            try await shop.deploy(Shop.files("one"), image: "web:1")
            let before = try await shop.view()
            try await shop.deploy(Shop.files("bad"), image: "web:2", end: .rollback)
            #expect(try await shop.view() == before)
            try await shop.update(Shop.spec("web:2"))
            #expect(try await shop.text() == "one")
        }
    }

    @Test func `Files go with their last revision`() async throws {
        try await Shop.serve { shop in
            for number in 10...21 { try await shop.deploy(Shop.files("\(number)"), image: "web:\(number)") }
            let expected: [String] = (12...21).map { "\($0)" }
            #expect(try await shop.stored() == expected)
        }
    }

    @Test(arguments: ["none", "large", "docker"])
    func `A deployment without files outdates them, and a change by hand does not`(way: String) async throws {
        try await Shop.serve { shop in
            try await shop.deploy(Shop.files("one"), image: "web:1")
            let first = try await shop.view().Version
            try await shop.update(Shop.spec("web:2"))
            let whole = Shop.spec("web:3").replacing(
                #""TaskTemplate": {"#, with: #""TaskTemplate": {"Runtime": "container", "#)
            try await shop.update(whole, headers: "")
            let byHand = try await shop.view()
            #expect(!byHand.Outdated && byHand.Version == first)
            if way == "docker" {
                try await shop.update(Shop.spec("web:4"), headers: "")
            } else {
                let large = Shop.files(String(repeating: "x", count: DeploymentLimits.keptFileBytes))
                try await shop.deploy(way == "large" ? large : nil, image: "web:4")
            }
            let view = try await shop.view()
            #expect(view.Outdated && view.Version != first)
            #expect(try await shop.text(revision: Int(view.Revision)) == nil)
            #expect(try await shop.text(revision: 1) == "one")
            try await shop.ask(.admin, "POST /stacks/shop/rollback?to=1")
            #expect(try await shop.view().Outdated == false)
        }
    }

    @Test func `A kept value holds until its stored variable is set or removed`() async throws {
        try await Shop.serve { shop in
            let change = "POST /stacks/shop/variables"
            try await shop.ask(.admin, change, #"{"Values": {"LEVEL": "debug", "TAG": "2"}}"#)
            try await shop.deploy(Shop.files("one"), image: "web:1")
            #expect(try await shop.view().Files?.Values == ["LEVEL": "info", "TAG": "1"])
            // The value is the stored one, which the shell had overridden.
            try await shop.ask(.deployer, change, #"{"Values": {"LEVEL": "debug"}}"#)
            #expect(try await shop.view().Files?.Values == ["TAG": "1"])
            try await shop.deploy(Shop.files("bad"), image: "web:2", end: .rollback)
            try await shop.ask(.admin, change, #"{"Remove": ["TAG"]}"#)
            #expect(try await shop.view().Files?.Values == [:])
            #expect(try await shop.view(revision: 1).Files?.Values?.count == 2)
            try await shop.deploy(Shop.files("one"), image: nil)
            #expect(try await shop.view().Files?.Values?.count == 2)
        }
    }

    @Test func `A removed stack keeps its last files until they are deleted or replaced`() async throws {
        try await Shop.serve { shop in
            let remove = "DELETE /stacks/shop/files"
            try await shop.deploy(Shop.files("one"), image: "web:1")
            try await shop.deploy(Shop.files("two"), image: "web:2")
            #expect(try await shop.teams.status(.admin, remove) == 404)
            try await shop.ask(.deployer, "DELETE /services/shop_app")
            #expect(try await shop.stored() == ["two"])
            try await shop.deploy(Shop.files("bad"), image: "web:3", end: .rollback)
            #expect(try await shop.text() == "two")
            try await shop.deploy(Shop.files("three"), image: "web:3")
            #expect(try await shop.stored().contains("two") == false)
            try await shop.ask(.admin, "DELETE /services/shop_app")
            try await shop.ask(.deployer, remove)
            #expect(try await shop.text() == nil)
            #expect(try await shop.stored().contains("three") == false)
        }
    }

    @Test func `A deployer gets only files that a deployer may write`() async throws {
        try await Shop.serve { shop in
            try await shop.deploy(Shop.files("plain"), image: "web:1")
            #expect(try await shop.text(.deployer) == "plain")
            try await shop.deploy(Shop.files("shared", path: "/home/ann/shop/../all.yaml"), image: nil)
            #expect(try await shop.text(.deployer) == nil)
            try await shop.deploy(Shop.files("bind"), image: "web:1", container: Shop.bind)
            let view = try await shop.view(.deployer)
            #expect(view.Withheld && view.Files == nil)
            // Taking the bind away does not open the files.
            try await shop.deploy(nil, image: "web:1", by: .deployer)
            #expect(try await shop.text(.deployer) == nil)
            #expect(try await shop.text(.deployer, revision: 2) == nil)
            try await shop.ask(.admin, "POST /stacks/shop/rollback?to=2")
            try await shop.ask(.admin, "POST /stacks/shop/policy", #"{"AsItRuns": true}"#)
            #expect(try await shop.text(.deployer) == "bind")
        }
    }

    @Test func `A deployer's files are untrusted, also after a rollback`() async throws {
        try await Shop.serve { shop in
            try await shop.deploy(Shop.files("one"), image: "web:1", by: .deployer)
            try await shop.deploy(Shop.files("one"), image: "web:2")
            #expect(try await shop.view().Files?.Untrusted == false)
            try await shop.ask(.admin, "POST /stacks/shop/rollback")
            let view = try await shop.view()
            #expect(view.Files?.Untrusted == true && view.Author == "deployer")
            try await shop.deploy(try view.Files?.written(), image: "web:3")
            #expect(try await shop.view().Files?.Untrusted == true)
        }
    }

    @Test(arguments: [false, true])
    func `An administrator's deployment of a deployer's files confines what it writes`(isUntrusted: Bool) async throws {
        try await Shop.serve { shop in
            var files = Shop.files("one")
            files.isUntrusted = isUntrusted
            try await shop.deploy(files, image: "web:1")
            #expect(try await shop.tables.service(named: "shop_app")?.spec.task.isConfined == isUntrusted)
        }
    }

    @Test func `No other route shows the files`() async throws {
        try await Shop.serve { shop in
            var files = Shop.files("unseen")
            (files.values, files.settings) = (["unseen": "unseen"], "unseen")
            try await shop.deploy(files, image: "web:1")
            try await shop.ask(.admin, "POST /stacks/shop/variables", #"{"Values": {"LEVEL": "debug"}}"#)
            let encoded = DockerJSON.base64(Array("unseen".utf8))
            for path in [
                "stacks/shop/revisions", "stacks/shop/deployments", "stacks/shop/variables", "services", "configs",
                "secrets", "tasks", "services/shop_app/revisions", "swarm", "events?since=1&until=2000",
            ] {
                let text = String(decoding: try await shop.ask(.admin, "GET /" + path), as: UTF8.self)
                #expect(!text.contains("unseen") && !text.contains(encoded), "\(path)")
            }
        }
    }
}

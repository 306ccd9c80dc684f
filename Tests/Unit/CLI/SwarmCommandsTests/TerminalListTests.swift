import DockerSchema
import EngineFakes
import Primitives
import Testing

@testable import CommandSupport
@testable import Operations
@testable import StackClient
@testable import SwarmClient
@testable import SwarmCommands

/// Lists on a terminal.
@Suite struct TerminalListTests {
    private static let id = "cpgd0jw4k6396n18fsrvotwkv"

    private func table(_ cells: [(title: String, field: String, value: String)]) -> TerminalTable {
        TerminalTable(
            columns: cells.map { ($0.title, $0.field) },
            rows: [Dictionary(uniqueKeysWithValues: cells.map { ($0.field, $0.value) })])
    }

    @Test func servicesKeepNamesImagesAndPortsAt80Columns() {
        let services = table([
            ("ID", "ID", "0123456789ab"), ("NAME", "Name", "shop_background_worker"), ("MODE", "Mode", "replicated"),
            ("REPLICAS", "Replicas", "4/4"), ("IMAGE", "Image", "shop/frontend:2024.11"),
            ("PORTS", "Ports", "*:8080->80/tcp,*:53->53/udp"), ("NOTE", "Note", ""),
        ])
        #expect(
            services.lines(width: 80) == [
                "NAME                     REPLICAS   IMAGE                   PORTS",
                "shop_background_worker   4/4        shop/frontend:2024.11   8080->80,53->53/udp",
            ])
        let wide = services.lines(width: 200)
        #expect(wide[0].hasPrefix("ID ") && wide[0].hasSuffix("PORTS") && wide[1].hasSuffix("*:53->53/udp"))
        #expect(services.lines(width: 40).last == "shop_background_worker   4/4")
        for width in 20...120 { #expect(services.lines(width: width).allSatisfy { $0.count <= width }) }
    }

    @Test func onlyTheNamesOfTasksLoseTheirIDs() {
        var list = table([("ID", "ID", "0123456789ab"), ("NAMES", "Names", "web.2.\(Self.id)")])
        #expect(list.lines(width: 40).last == "web.2.\(Self.id)")
        list.hasTaskNames = true
        #expect(list.lines(width: 40).last == "0123456789ab   web.2")
    }

    /// A backup is restored by its ID; the name is its volume's.
    @Test func aNeededIDStays() {
        var list = table([("BACKUP", "ID", "01234567"), ("VOLUME", "Name", "data"), ("KIND", "Kind", "scheduled")])
        #expect(list.lines(width: 20).last == "data     scheduled")
        list.needsID = true
        #expect(list.lines(width: 20).last == "01234567   data")
    }

    /// Tasks of the slot `web.1`, oldest first.
    private func tasks(_ states: (desired: String, state: String, error: String)...) throws -> [Docker.Task] {
        try states.enumerated().map { index, task in
            let json = """
                {"ID":"t\(index)","Name":"web.1.t\(index)","Version":{"Index":1},"CreatedAt":"\(index)","UpdatedAt":"",
                "Spec":{},"Slot":1,"DesiredState":"\(task.desired)",
                "Status":{"State":"\(task.state)","Err":"\(task.error)"}}
                """
            return try DockerJSON.decode(Docker.Task.self, from: json.utf8)
        }
    }

    @Test func aServingTaskIsNotIndentedAsHistory() throws {
        let all = try tasks(
            ("shutdown", "running", ""), ("running", "running", ""), ("running", "running", ""),
            ("shutdown", "failed", "exit 1"))
        func names(isForTerminal: Bool) throws -> [String] {
            TaskListing.rows(
                of: all, nodes: [:], now: .zero, try OutputOptions.with().style, isForTerminal: isForTerminal
            ).map { row in
                let stops = row["CurrentState"]?.hasSuffix("(to stop)") == true
                return "\(row["ID"] ?? "") \(row["Name"] ?? "")" + (stops ? " stops" : "")
            }
        }
        #expect(try names(isForTerminal: true) == ["t2 web.1", "t1 web.1", #"t3  \_ web.1"#, #"t0  \_ web.1 stops"#])
        #expect(try names(isForTerminal: false) == ["t2 web.1", #"t1  \_ web.1"#, #"t3  \_ web.1"#, #"t0  \_ web.1"#])
    }

    @Test func aServiceInTroubleHasANote() throws {
        func note(_ state: String, _ tasks: [Docker.Task]?) throws -> String? {
            let json = """
                {"ID":"s","Version":{"Index":1},"CreatedAt":"","UpdatedAt":"","Endpoint":{},
                "UpdateStatus":{"State":"\(state)"},"Spec":{"Name":"web","Mode":{"Replicated":{"Replicas":1}}}}
                """
            let service = try DockerJSON.decode(Docker.Service.self, from: json.utf8)
            return ServiceTrouble.note(on: service, tasks.map { ServiceProgress(service, tasks: $0, current: ["t1"]) })
        }
        let failed = try tasks(("running", "running", ""), ("shutdown", "failed", "exit 1"))
        #expect(try note("paused", failed) == "update paused: 1 running, 0 of 1 updated; web.1: exit 1")
        #expect(try note("paused", nil) == "update paused")
        #expect(try note("updating", Array(failed.prefix(1))) == "updating: 1 running, 0 of 1 updated")
        #expect(try note("rollback_completed", []) == "the last update was rolled back")
        let pending = try tasks(("shutdown", "shutdown", ""), ("running", "pending", "no suitable node"))
        #expect(try note("completed", pending) == "web.1: no suitable node")
        #expect(try note("completed", []) == nil)
    }

    @Test func aStackWithAPausedUpdateHasANoteOnATerminalOnly() throws {
        func service(_ stack: String, _ name: String, _ state: String) throws -> Docker.Service {
            let json = """
                {"ID":"s","Version":{"Index":1},"CreatedAt":"","UpdatedAt":"","Endpoint":{},
                "UpdateStatus":{"State":"\(state)"},
                "Spec":{"Name":"\(stack)_\(name)","Labels":{"com.docker.stack.namespace":"\(stack)"}}}
                """
            return try DockerJSON.decode(Docker.Service.self, from: json.utf8)
        }
        let services = [
            try service("shop", "web", "paused"), try service("shop", "db", "completed"),
            try service("blog", "web", "completed"),
        ]
        let shown = StackList.listing(of: services, isForTerminal: true)
        let notes: [String?] = shown.rows.map { $0["Note"] }
        #expect(notes == [nil, "shop_web: update paused"])
        #expect(shown.columns.count == 3)
        var canary = try service("shop", "web", "updating")
        canary.UpdateStatus?.Canary = true
        #expect(ServiceTrouble.note(onStack: [canary]) == "shop_web: canary")
        let piped = StackList.listing(of: services, isForTerminal: false)
        let rows: [[String: String]] = [["Name": "blog", "Services": "1"], ["Name": "shop", "Services": "2"]]
        #expect(piped.rows == rows)
        #expect(piped.columns.count == 2)
    }

    @Test func aNearlyFullDiskIsPartOfTheNodesStatus() {
        var disk = Docker.DiskStats()
        (disk.used_bytes, disk.available_bytes) = (899, 100)
        #expect(NodeDisks.trouble(of: disk) == nil)
        (disk.used_inodes, disk.total_inodes) = (95, 100)
        #expect(NodeDisks.trouble(of: disk) == "95% of inodes used")
        disk.used_bytes = 900
        let row = NodeListing.terminalRow(
            ["ID": Self.id + " *", "StatusText": "Ready"], id: Self.id, trouble: NodeDisks.trouble(of: disk))
        #expect(row == ["ID": "cpgd0jw4k639 *", "StatusText": "Ready (disk 90% full)"])
    }

    @Test(.timeLimit(.minutes(5))) func onlyTheDefaultTableOnATerminalHasShortIDs() async throws {
        try await FakeEngine.serve { engine in
            let listed = try await CommandLineTool.swarmctl("node", "ls", "-q", on: engine)
            let id = try #require(listed.stdout.split(separator: "\n").first)
            for rest in ["", "| cat", "--no-trunc", "-q", "--format 'table {{.ID}}'"] {
                let line = "stty rows 30 cols 80; \(CommandLineTool.swarmctl.path) node ls \(rest); echo ended"
                let session = try TerminalSession(CommandLineTool(path: "/bin/sh"), ["-c", line], on: engine)
                while !session.text.contains("ended") { try await Task.sleep(for: .milliseconds(5)) }
                _ = await session.end()
                let text = session.text
                #expect(text.contains(id.prefix(12)) && text.contains(id) == !rest.isEmpty, "\(rest): \(text)")
            }
        }
    }
}

import DockerSchema
import Testing

@testable import CommandSupport
@testable import Operations

@Suite struct TopViewTests {
    private func nodes(_ names: String...) throws -> [Docker.Node] {
        let texts = names.map { name in
            #"{"ID": "\#(name)", "Version": {"Index": 1}, "CreatedAt": "", "UpdatedAt": "", "Spec": {},"#
                + #""Description": {"Hostname": "\#(name)", "Platform": {"Architecture": "x86_64", "OS": "linux"},"#
                + #""Resources": {}, "Engine": {"EngineVersion": "1"}}, "Status": {"State": "ready"}}"#
        }
        return try DockerJSON.decode([Docker.Node].self, from: "[\(texts.joined(separator: ","))]".utf8)
    }

    /// - Parameters:
    ///   - name: empty for the machine.
    ///   - busy: CPU usage in per cent of one processor, on a machine with 4.
    private func sample(
        _ name: String, second: Int, busy: UInt64, memory: UInt64 = 0, received: UInt64 = 0
    ) -> Docker.ContainerStats {
        var sample = Docker.ContainerStats(id: name, name: "/" + name)
        sample.read = "2026-09-21T14:15:0\(second).000000000Z"
        sample.cpu_stats.cpu_usage.total_usage = busy * UInt64(second)
        sample.cpu_stats.system_cpu_usage = 400 * UInt64(second)
        sample.cpu_stats.online_cpus = 4
        (sample.memory_stats.usage, sample.memory_stats.limit) = (memory << 20, 1 << 30)
        sample.networks = ["eth0": Docker.InterfaceStats()]
        sample.networks?["eth0"]?.rx_bytes = received * UInt64(second)
        return sample
    }

    /// Two samples, two seconds apart.
    private func usage() throws -> ClusterUsage {
        var usage = ClusterUsage()
        usage.update(try nodes("n1", "n2"), only: nil)
        _ = usage.next(limit: 2)
        for second in [1, 3] {
            usage.note(
                .success([
                    sample("", second: second, busy: 200, memory: 512),
                    sample("web.1.x", second: second, busy: 50, memory: 10, received: 1_000),
                    sample("db.1.y", second: second, busy: 80, memory: 100),
                ]), of: "n1")
            usage.note(
                .success([sample("web.2.z", second: second, busy: 60, memory: 20, received: 2_000)]), of: "n2")
        }
        return usage
    }

    private func rows(_ view: TopView, _ fields: String...) throws -> [String] {
        try view.listing(of: usage(), isWhole: false, isLive: true).rows.map { row in
            fields.map { row[$0] ?? "-" }.joined(separator: "|")
        }
    }

    @Test func `A service row sums the usage of its tasks`() throws {
        let fields = try rows(TopView(.service), "Name", "Tasks", "CPUPerc", "Memory", "NetRate")
        #expect(fields == ["web|2|110.00%|30MiB|3kB / 0B", "db|1|80.00%|100MiB|0B / 0B"])
    }

    @Test func `A node row shows machine usage, or else the sum of its tasks`() throws {
        #expect(
            try rows(TopView(.node), "Name", "Tasks", "CPUPerc", "MemPerc") == [
                "n1|2|50.00%|50.00%", "n2|1|60.00%|1.95%",
            ])
    }

    private func press(_ keys: String, in view: inout TopView) {
        for key in keys.utf8 {
            let goesOn = view.press(key)
            #expect(goesOn)
        }
    }

    @Test func `Keys select the grouping and the sort order`() throws {
        var view = TopView(.task)
        #expect(try rows(view, "Name") == ["db.1", "web.2", "web.1"])
        for (key, names) in [("n", ["web.2", "web.1", "db.1"]), ("m", ["db.1", "web.2", "web.1"])] {
            press(key, in: &view)
            #expect(try rows(view, "Name") == names)
        }
        press("?sa", in: &view)
        #expect(try rows(view, "Name") == ["db", "web"])
        for end in [UInt8(ascii: "q"), 3] {
            let goesOn = view.press(end)
            #expect(!goesOn)
        }
    }

    @Test func `A long node list is truncated to leave room for services`() throws {
        var usage = ClusterUsage()
        let names = (10..<60).map { "n\($0)" }
        let all = try names.flatMap { try nodes($0) }
        usage.update(all, only: nil)
        _ = usage.next(limit: 50)
        for name in names { usage.note(.success([sample("web.1.\(name)", second: 1, busy: 1)]), of: name) }
        let lines = try TopView(.service).screen(of: usage, width: 80, height: 24)
        #expect(lines.first?.hasPrefix("sort: c cpu") == true && lines.allSatisfy { $0.count <= 80 })
        #expect(lines.contains("… 43 more: press o"))
        #expect(lines.suffix(2).first?.hasPrefix("SERVICE") == true && lines.last?.hasPrefix("web") == true)
    }
}

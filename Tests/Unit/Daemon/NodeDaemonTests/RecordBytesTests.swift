import AgentCore
import ClusterModel
import DockerSchema
import Logging
import Primitives
import Testing

@testable import LocalContainers
@testable import NodeDaemon
@testable import WorkerNode

/// Records on a node's disk keep their format, so that an upgraded swarmd finds its tasks, containers and networks.
///
/// If a change makes these records unreadable, the change is wrong.
@Suite struct RecordBytesTests {
    /// The assigned task and the observed task, each with a length prefix, as Google's Protocol Buffers for Python
    /// encodes them.
    private static let taskBytes = """
        0000005b0122580a100000000000000000000000000000000112001a10000000000000000000000000000000022003320174\
        3a017340044a1f0a0d0a0169a00180c8afa025d2010012001a00220808021080e497d0122a00500168800472000000007601\
        22730a100000000000000000000000000000000112001a100000000000000000000000000000000220033201743a01734004\
        4a300a160a0169a00180c8afa025aa01060a044e4f4e45d2010012001a00220808021080e497d0122a003a060a046e6f6e65\
        5001688004720a0880042a050a01631005
        """

    @Test func tasks() throws {
        let task = ClusterTask(
            id: TaskID(value: 1), serviceID: ServiceID(value: 2), slot: 3, name: "t", serviceName: "s",
            serviceVersion: 4, spec: TaskSpec(container: ContainerSpec(image: "i")))
        let status = TaskStatus(state: .running, container: ContainerStatus(containerID: "c", pid: 5))
        // The version, the phase, and whether the task is forgotten.
        let heads: [(hex: String, phase: TaskRecord.Phase, isForgotten: Bool)] = [
            ("010000", .accepted, false), ("010100", .preparing, false), ("010200", .prepared, false),
            ("010300", .starting, false), ("010400", .running, false), ("010601", .stopping, true),
            ("010700", .ended, false), ("010801", .removing, true),
        ]
        for head in heads {
            var record = TaskRecord(task: task, phase: head.phase, status: status, isForgotten: head.isForgotten)
            record.healthcheck = Healthcheck(test: ["NONE"])
            record.logDriver = LogDriver(name: "none")
            let bytes = try #require(Hexadecimal.bytes(of: head.hex + RecordBytesTests.taskBytes))
            #expect(try TaskRecord(encoded: bytes) == record, "\(head.hex)")
            #expect(record.encoded == bytes, "\(head.hex)")
        }
        let draining = try #require(Hexadecimal.bytes(of: "010500" + RecordBytesTests.taskBytes))
        #expect(try TaskRecord(encoded: draining).phase == .running)
    }

    private static let id = String(repeating: "ab", count: 32)

    @Test func plainContainers() throws {
        let wishes: [String: PlainContainer.Wish] = [
            "created": .created, "running": .running, "restarted": .restarted, "ended": .ended, "leaving": .leaving,
            "stopped": .stopped, "removed": .removed, "removedWithVolumes": .removedWithVolumes,
        ]
        for (word, wish) in wishes {
            let text = """
                {"version":1,"id":"\(RecordBytesTests.id)","name":"web","created":1,"image":"sha256:1",
                "definition":{"Image":"web:1","HostConfig":{"AutoRemove":true}},
                "inheritedMounts":[{"Type":"volume","Source":"v","Target":"/v"}],"inheritsOverVolumes":true,
                "mountedImages":{"/i":"sha256:2"},"ports":[{"kind":"udp","target":53,"address":"","published":5353}],
                "health":{"Status":"healthy","FailingStreak":0,"Log":[]},"wish":"\(word)","isUp":true,
                "currentHealth":"healthy","restarts":2,"startedAt":3,
                "end":{"exitCode":137,"error":"e","wasOutOfMemory":true,"finishedAt":4}}
                """
            let folder = try TemporaryFolder()
            try folder.write(text, to: RecordBytesTests.id + ".json")
            let loaded = try ContainerRecords(folder: folder.path).load(Logger.silent)
            withExtendedLifetime(folder) {}
            let kept = try #require(loaded.containers.first)
            let record = try kept.record()
            #expect(record.wish == wish)
            #expect(record.isUp && record.isRemovedAtEnd)
            #expect(record.health == HealthState.healthy)
            #expect(record.restarts == 2)
            #expect(record.startedAt == Timestamp(nanoseconds: 3))
            let end = ContainerExit(code: 137, error: "e", wasOutOfMemory: true, finishedAt: Timestamp(nanoseconds: 4))
            #expect(record.end == end)
            try expect(kept, isWrittenAs: text)
        }
    }

    @Test func localNetworks() throws {
        let id = RecordBytesTests.id
        let container = TaskID(value: 1)
        let networkText = """
            {"version":1,"network":{"Name":"back","Id":"\(id)","Created":"1970-01-01T00:00:01Z","Scope":"local",
            "Driver":"bridge","EnableIPv4":true,"EnableIPv6":false,"IPAM":{"Driver":"default","Config":[{
            "Subnet":"10.1.0.0/16","IPRange":"10.1.2.0/24","Gateway":"10.1.0.1","AuxiliaryAddresses":{"a":"10.1.0.2"}}]},
            "Internal":true,"Attachable":false,"Ingress":false,"ConfigFrom":{"Network":""},"ConfigOnly":false,
            "Containers":{},"Options":{"o":"1"},"Labels":{"l":"2"}}}
            """
        let memberText = """
            {"version":1,"id":"\(id)","name":"web","hostname":"h","links":{"d":"db"},"startedResolver":"r",
            "endpoints":[{"network":"\(id)","interface":1,"settings":{"Aliases":["w"]},"links":{"c":"cache"},
            "address":"10.1.2.3"}]}
            """
        let folder = try TemporaryFolder()
        let records = try NetworkRecords(folder: folder.path)
        try folder.write(networkText, to: "\(id).json")
        try folder.write(memberText, to: "containers/\(container).json")
        var problems: [String] = []
        let table = try records.load { problems.append($0.description) }
        withExtendedLifetime(folder) {}
        #expect(problems.isEmpty, "\(problems)")

        let network = try #require(table.networks[id])
        #expect(network.name == "back")
        #expect(network.created == Timestamp(nanoseconds: 1_000_000_000))
        #expect(network.isInternal)
        #expect(network.options == ["o": "1"])
        #expect(network.labels == ["l": "2"])
        let addresses = try #require(network.addresses)
        #expect(addresses.subnet.description == "10.1.0.0/16")
        #expect(addresses.range?.description == "10.1.2.0/24")
        #expect(addresses.gateway == IPv4Address(10, 1, 0, 1))
        #expect(addresses.reserved == ["a": IPv4Address(10, 1, 0, 2)])
        let member = try #require(table.members[container])
        try expect(member, isWrittenAs: memberText)
    }

    /// Compares as JSON, ignoring key order.
    private func expect(_ value: some Encodable, isWrittenAs text: String) throws {
        let written = try DockerJSON.decode(JSONValue.self, from: try DockerJSON.encode(value))
        let recorded = try DockerJSON.decode(JSONValue.self, from: text.utf8)
        #expect(written == recorded)
    }
}

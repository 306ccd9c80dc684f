import DockerSchema
import Foundation
import Testing

@testable import CommandSupport
@testable import Operations
@testable import StackClient

@Suite struct DrainNoticeTests {
    private func service(
        _ name: String, _ mode: String, order: String? = nil, isSticky: Bool = false
    ) throws -> Docker.Service {
        var update = order.map { #","UpdateConfig":{"Order":"\#($0)"}"# } ?? ""
        if isSticky { update += #","Labels":{"swarm.sticky":"true"}"# }
        let text = """
            {"ID":"id-\(name)","Version":{"Index":1},"CreatedAt":"","UpdatedAt":"","Endpoint":{"Spec":{}},
            "Spec":{"Name":"\(name)","Mode":\(mode)\(update)}}
            """
        return try JSONDecoder().decode(Docker.Service.self, from: Data(text.utf8))
    }

    private func task(of service: String, _ state: String = "running") throws -> Docker.Task {
        let text = """
            {"ID":"t","Version":{"Index":1},"CreatedAt":"","UpdatedAt":"","Spec":{},"ServiceID":"id-\(service)",
            "Status":{"State":"\(state)"},"DesiredState":"running"}
            """
        return try JSONDecoder().decode(Docker.Task.self, from: Data(text.utf8))
    }

    @Test func `Services whose tasks all stop first are named, and no others`() throws {
        let (single, two) = (#"{"Replicated":{"Replicas":1}}"#, #"{"Replicated":{"Replicas":2}}"#)
        let services = try [
            service("web", single), service("db", single, order: "stop-first"),
            service("api", single, order: "start-first"), service("many", two), service("pair", two),
            service("all", #"{"Global":{}}"#), service("elsewhere", single), service("waits", single),
        ]
        var tasks = try ["web", "db", "api", "many", "pair", "pair", "all"].map { try task(of: $0) }
        tasks.append(try task(of: "waits", "pending"))
        let text = try #require(DrainNotice.text(tasks, services))
        #expect(text.hasPrefix("interrupted until the next task serves: db, pair, web (with ") && !text.contains("\n"))
        // An image's volume is not in the spec, so each service may have one.
        #expect(text.hasSuffix("without what the old ones save at their stop)"))
        #expect(DrainNotice.text([], services) == nil)
    }

    @Test func `Services that lose a majority are named, or reported as delayed if they have a budget`() throws {
        func counted(_ name: String, of replicas: Int, serving: Int, order: String? = nil, isSticky: Bool = false)
            throws
            -> Docker.Service
        {
            var counted = try service(
                name, #"{"Replicated":{"Replicas":\#(replicas)}}"#, order: order, isSticky: isSticky)
            let status = #"{"RunningTasks":\#(serving),"DesiredTasks":\#(replicas),"CompletedTasks":0}"#
            counted.ServiceStatus = try JSONDecoder().decode(Docker.ServiceStatus.self, from: Data(status.utf8))
            return counted
        }
        let services = try [
            counted("trio", of: 3, serving: 3), counted("pair", of: 2, serving: 2), counted("weak", of: 3, serving: 2),
            counted("api", of: 3, serving: 3, order: "start-first"), counted("etcd", of: 3, serving: 3, isSticky: true),
            counted("gone", of: 3, serving: 2),
        ]
        let tasks = try [("n2", ["trio", "api", "etcd", "gone"]), ("n3", ["trio", "api", "etcd", "pair", "weak"])]
            .flatMap { node, names in
                try names.map { name in
                    var placed = try task(of: name)
                    placed.NodeID = node
                    return placed
                }
            }
        let lines = MajorityNotice.lines(tasks, services, draining: ["n3"])
        #expect(lines.count == 2 && lines[0].hasPrefix("delayed") && lines[0].contains(": etcd (1 of 3). "))
        #expect(lines.last?.contains("serve: trio (2 of 3), weak (2 of 3) (drain") == true)
    }

    @Test func `A service that takes its volumes along is reported as moving, and as nothing else`() throws {
        let services = try [service("db", #"{"Replicated":{"Replicas":1}}"#)]
        let moves = [Docker.DrainMove(ServiceID: "id-db", Volumes: ["data", "wal"])]
        let text = try #require(DrainNotice.text([try task(of: "db")], services, ["id-db"], moves: moves))
        #expect(text.hasPrefix("moving with their volumes") && text.contains("db (data, wal)") && !text.contains("\n"))
    }

    @Test func `Sticky services are reported as stopped, even with start-first`() throws {
        let services = try [
            service("files", #"{"Replicated":{"Replicas":3}}"#, order: "start-first", isSticky: true)
        ]
        let tasks = [try task(of: "files")]
        #expect(
            DrainNotice.text(tasks, services)
                == "stopped until the node takes tasks again, since they stay with their volumes: files "
                + "(`swarmctl volume move VOLUME NODE` moves a volume with its tasks)")
    }

    @Test func `A service with nowhere to go is named first, and only once`() throws {
        let services = try ["db", "web"].map { try service($0, #"{"Replicated":{"Replicas":1}}"#) }
        let tasks = try ["db", "web"].map { try task(of: $0) }
        let stops = [Docker.DrainStop(ServiceID: "id-db", Reason: "no room")]
        let text = try #require(DrainNotice.text(tasks, services, stops: stops))
        #expect(text.hasPrefix("service db stops: no room\ninterrupted until the next task serves: web ("))
    }

    @Test func `Written binds are named until their advice is dismissed`() throws {
        let text = """
            {"ID":"id-app","Version":{"Index":1},"CreatedAt":"","UpdatedAt":"","Endpoint":{"Spec":{}},"Spec":{"Name":"app",
            "Mode":{"Replicated":{"Replicas":2}},"TaskTemplate":{"ContainerSpec":{"Image":"a","Mounts":[
            {"Type":"bind","Source":"/srv/data/","Target":"/data"},
            {"Type":"bind","Source":"/srv/site","Target":"/site","ReadOnly":true},
            {"Type":"bind","Source":"/var/run/docker.sock","Target":"/docker.sock"}]}}}}
            """
        let services = [try JSONDecoder().decode(Docker.Service.self, from: Data(text.utf8))]
        let tasks = [try task(of: "app")]
        #expect(DrainNotice.text(tasks, services)?.contains("of the same path: app (/srv/data). ") == true)
        #expect(DrainNotice.text(tasks, services, dismissed: ["other-folder/app/srv/data"]) == nil)
    }

    @Test func `Services that lose their volumes with a node are named`() throws {
        let text = """
            {"ID":"t","Version":{"Index":1},"CreatedAt":"","UpdatedAt":"","Spec":{},"ServiceID":"id-db","DesiredState":"running",
            "Status":{"State":"pending","Err":"its volumes are on node n2, which is down"}}
            """
        let tasks = [try JSONDecoder().decode(Docker.Task.self, from: Data(text.utf8)), try task(of: "web")]
        let services = try [service("db", "{}"), service("web", "{}")]
        #expect(
            RemovalNotice.text("n2", id: "id2", tasks, services)
                == "starting elsewhere with empty volumes, since theirs stay on n2: db")
        #expect(RemovalNotice.text("n", id: "id", tasks, services) == nil)
        let volumes = ["2", "3"].map { number in
            var volume = Docker.ClusterVolume(Name: "data", NodeID: "id" + number, Node: "n" + number)
            volume.Services = ["db"]
            return volume
        }
        let lost = "volumes that leave the cluster with n2: data"
        #expect(RemovalNotice.text("n2", id: "id2", [], services, .init(Volumes: volumes)) == lost)
        #expect(
            RemovalNotice.text("n2", id: "id2", tasks, services, .init(Volumes: volumes))
                == lost + "\ndb starts on other data, in a volume of the same name (n3/data), "
                + "or with an empty one if it may not run there")
    }

    @Test func `A single-replica service with a local volume is reported as stopped`() throws {
        func service(_ mount: String, replicas: Int = 1, labels: String = "") throws -> Docker.Service {
            let text = """
                {"ID":"id-db","Version":{"Index":1},"CreatedAt":"","UpdatedAt":"","Endpoint":{"Spec":{}},"Spec":{"Name":"db",
                "Labels":{\(labels)},"Mode":{"Replicated":{"Replicas":\(replicas)}},
                "TaskTemplate":{"ContainerSpec":{"Image":"a","Mounts":[{"Type":"volume",\(mount)"Target":"/data"}]}}}}
                """
            return try JSONDecoder().decode(Docker.Service.self, from: Data(text.utf8))
        }
        func isStaying(_ service: Docker.Service) throws -> Bool {
            DrainNotice.text([try task(of: "db")], [service])?.hasPrefix("stopped until") == true
        }
        let named = #""Source":"data","#
        #expect(try isStaying(service(named)))
        #expect(try !isStaying(service("")))
        #expect(try !isStaying(service(named, replicas: 2)))
        #expect(try !isStaying(service(named, labels: #""swarm.sticky":"false""#)))
        let text = DrainNotice.text([try task(of: "db")], [try service("")], ["id-db"])
        #expect(text?.hasPrefix("stopped until") == true, "the node has a volume of its image")
        let share = named + #""VolumeOptions":{"DriverConfig":{"Name":"local","Options":{"type":"nfs"}}},"#
        #expect(try !isStaying(service(share)))
    }
}

import ClusterModel
import ClusterState
import DockerSchema
import EngineFakes
import EnginePorts
import Primitives
import Testing

/// A node's own networks and the cluster's, side by side.
@Suite struct NetworkTests {
    private func names(_ client: TestClient, _ filters: String = "{}") async throws -> [String] {
        try await client.get("/networks?filters=\(TestClient.escaped(filters))").decoded([Docker.Network].self).map(
            \.Name)
    }

    @discardableResult
    private func create(
        _ client: TestClient, _ name: String, driver: String? = nil, labels: [String: String] = [:]
    ) async throws -> Int {
        var request = Docker.NetworkCreate(Name: name)
        request.Driver = driver
        request.Labels = labels
        return try await client.send("POST", "/networks/create", request).status
    }

    /// `docker-compose` 1.29 sends these requests before it creates a container.
    @Test(arguments: [nil, SwarmMembership(state: .inactive), SwarmMembership(state: .active)])
    func `A network is a bridge of this node unless an overlay is asked for`(member: SwarmMembership?) async throws {
        try await FakeEngine.serve(member: member) { engine in
            let client = TestClient(engine: engine)
            #expect(try await client.get("/networks/app_default").status == 404)
            #expect(try await names(client, #"{"name":["^app_default$"]}"#) == [])
            let labels = ["com.docker.compose.project": "app"]
            #expect(try await create(client, "app_default", labels: labels) == 201)
            #expect(try await create(client, "app_default") == 409)
            #expect(try await create(client, "my_app_default_2", driver: "bridge") == 201)
            #expect(try await names(client, #"{"name":["^app_default$"]}"#) == ["app_default"])
            #expect(try await names(client, #"{"name":["app_default"]}"#).count == 2)
            #expect(try await names(client, #"{"label":["com.docker.compose.project=app"]}"#) == ["app_default"])
            let found = try await client.get("/networks/app_default").decoded(Docker.Network.self)
            #expect(found.Driver == "bridge" && found.Scope == "local" && found.Id.count == 64)
            #expect(try await client.get("/networks/\(found.Id.prefix(12))").status == 200)
            #expect(try await client.send("DELETE", "/networks/app_default").status == 204)
            #expect(try await names(client).contains("app_default") == false)
        }
    }

    @Test func `Network lists distinguish predefined, local and swarm networks`() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            let overlay = try await create(client, "back", driver: "overlay")
            #expect(overlay == 201)
            #expect(try await create(client, "back") == 409)
            #expect(try await create(client, "web") == 201)
            #expect(try await create(client, "web", driver: "overlay") == 409)
            #expect(try await create(client, "x", driver: "ipvlan") == 400)
            #expect(try await names(client) == ["bridge", "host", "none", "web", "back"])
            #expect(try await names(client, #"{"type":["builtin"]}"#) == ["bridge", "host", "none"])
            #expect(try await names(client, #"{"scope":["swarm"]}"#) == ["back"])
            #expect(try await names(client, #"{"driver":["bridge"],"dangling":["true"]}"#) == ["web"])
            // `docker service create --network` looks networks up this way.
            #expect(try await client.get("/networks/web?scope=swarm").status == 404)
            #expect(try await client.get("/networks/back?scope=swarm").status == 200)
        }
    }

    @Test func `An overlay whose subnet contains a node address is rejected`() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            var request = Docker.NetworkCreate(Name: "back")
            request.Driver = "overlay"
            request.IPAM = Docker.IPAM(Config: [Docker.IPAMConfig(Subnet: "10.1.0.0/24")])
            let refused = try await client.send("POST", "/networks/create", request)
            #expect(
                refused.status == 400 && refused.message.contains("10.1.0.1, the address of node"), "\(refused.message)"
            )
        }
    }

    @Test func `A manager's own networks keep out of overlays' subnets`() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            func create(_ name: String, _ driver: String, _ subnet: String) async throws -> (Int, String) {
                var request = Docker.NetworkCreate(Name: name)
                request.Driver = driver
                request.IPAM = Docker.IPAM(Config: [Docker.IPAMConfig(Subnet: subnet)])
                let answer = try await client.send("POST", "/networks/create", request)
                return (answer.status, answer.text)
            }
            #expect(try await create("o25", "overlay", "172.25.0.0/16").0 == 201)
            let (status, text) = try await create("l25", "bridge", "172.25.3.0/24")
            #expect(status == 403 && text.contains("172.25.0.0/16 is of the cluster's network o25"), "\(text)")
            #expect(try await create("l26", "bridge", "172.26.0.0/16").0 == 201)
        }
    }

    /// Clients refer to these networks by name, by local id or by swarm id.
    @Test func `Services can be in Docker's own networks`() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            let local = try await client.get("/networks/host").decoded(Docker.Network.self)
            let shared = try await client.get("/networks/host?scope=swarm").decoded(Docker.Network.self)
            #expect(local.Scope == "local" && shared.Scope == "swarm" && shared.Driver == "host")
            #expect(shared.Labels == ["com.docker.swarm.predefined": "true"])
            #expect(try await client.get("/networks/\(shared.Id)").decoded(Docker.Network.self) == shared)
            for (index, target) in ["host", local.Id, shared.Id].enumerated() {
                var spec = serviceSpec("web\(index)")
                spec.TaskTemplate?.Networks = [Docker.NetworkAttachmentConfig(Target: target)]
                let created = try await client.send("POST", "/services/create", spec)
                #expect(created.status == 201, "\(created.text)")
                let found = try await client.get("/services/web\(index)").decoded(Docker.Service.self)
                #expect(found.Spec.TaskTemplate?.Networks == [Docker.NetworkAttachmentConfig(Target: shared.Id)])
            }
            var published = serviceSpec("web0")
            published.TaskTemplate?.Networks = [Docker.NetworkAttachmentConfig(Target: "host")]
            published.EndpointSpec = Docker.EndpointSpec()
            published.EndpointSpec?.Ports = [
                Docker.PortConfig(PortConfig(targetPort: 80, publishedPort: 80, mode: .host))
            ]
            let version = try await client.get("/services/web0").decoded(Docker.Service.self).Version.Index
            let updated = try await client.send("POST", "/services/web0/update?version=\(version)", published)
            let warnings = try updated.decoded(Docker.Updated.self).Warnings
            #expect(warnings?.contains("Published ports are discarded when using host network mode") == true)
            let tasks = try await client.get("/tasks").decoded([Docker.Task].self)
            #expect(tasks.count { $0.DesiredState == "running" } == 3)
            #expect(tasks.allSatisfy { $0.NetworksAttachments?.first?.Network?.Spec?.Name == "host" })
            #expect(try await names(client).filter { $0 == "host" }.count == 1)

            try await create(client, "mine")
            var spec = serviceSpec("other")
            spec.TaskTemplate?.Networks = [Docker.NetworkAttachmentConfig(Target: "mine")]
            let refused = try await client.send("POST", "/services/create", spec)
            #expect(refused.status == 403)
            #expect(refused.message.hasPrefix("The network mine cannot be used with services. Only networks scoped to"))
            #expect(try await create(client, "host", driver: "overlay") == 403)
        }
    }

    /// Docker's clients drop fields that are not in their schema.
    @Test func `A service keeps its static address when an update omits it`() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            try await create(client, "back", driver: "overlay")
            try await create(client, "front", driver: "overlay")
            func attachments(_ back: String?) -> [Docker.NetworkAttachmentConfig] {
                [
                    Docker.NetworkAttachmentConfig(Target: "front"),
                    Docker.NetworkAttachmentConfig(Target: "back", IPv4Address: back),
                ]
            }
            var spec = serviceSpec("db")
            spec.TaskTemplate?.Networks = attachments("10.1.0.9").reversed()
            #expect(try await client.send("POST", "/services/create", spec).status == 201)
            for (sent, kept) in [(nil, "10.1.0.9"), ("10.1.0.8", "10.1.0.8"), ("", nil), (nil, nil)]
                as [(String?, String?)]
            {
                let service = try await client.get("/services/db").decoded(Docker.Service.self)
                spec.TaskTemplate?.Networks = attachments(sent)
                let path = "/services/db/update?version=\(service.Version.Index)"
                #expect(try await client.send("POST", path, spec).status == 200)
                let updated = try await client.get("/services/db").decoded(Docker.Service.self)
                #expect(updated.Spec.TaskTemplate?.Networks?.map(\.IPv4Address) == [nil, kept])
            }
        }
    }

    /// A manager knows the tasks of all nodes.
    @Test func `An overlay's inspection names its nodes, and its services where that is asked for`() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            try await create(client, "back", driver: "overlay")
            var spec = serviceSpec("web")
            spec.TaskTemplate?.Networks = [Docker.NetworkAttachmentConfig(Target: "back")]
            #expect(try await client.send("POST", "/services/create", spec).status == 201)
            let tables = try await engine.cluster.tables()
            let network = try #require(tables.network(named: "back"))
            var service = try #require(tables.service(named: "web"))
            var task = try #require(tables.tasks(of: service.id).first)
            service.virtualIPs = [VirtualIP(network: network.id, address: IPv4Address(10, 0, 1, 2))]
            task.networks = [NetworkAttachment(network: network.id, address: IPv4Address(10, 0, 1, 3))]
            task.status.isServing = true
            try await engine.cluster.apply([
                .update(.service(service), bySpec: false), .update(.task(task), bySpec: false),
                .observeTask(task.id, task.status),
            ])
            let plain = try await client.get("/networks/back").decoded(Docker.Network.self)
            #expect(plain.Peers == [Docker.NetworkPeer(Name: "n1", IP: "10.1.0.1")] && plain.Services == nil)
            #expect(plain.Containers.values.map(\.IPv4Address) == ["10.0.1.3/32"])
            let verbose = try await client.get("/networks/back?scope=swarm&verbose=true").decoded(Docker.Network.self)
            let place = Docker.NetworkTask(Name: task.name, EndpointIP: "10.0.1.3", Info: ["Host IP": "10.1.0.1"])
            #expect(verbose.Services == ["web": Docker.NetworkService(VIP: "10.0.1.2", Ports: [], Tasks: [place])])
            #expect(verbose.Containers == plain.Containers)
        }
    }

    @Test func `A network names its services and their tasks where that is asked for`() async throws {
        try await FakeEngine.serve { engine in
            let id = NetworkID(value: 9)
            let subnet = IPv4Network("10.0.1.0/24")
            var network = ClusterModel.Network(id: id, spec: NetworkSpec(name: "shop", subnet: subnet, isIngress: true))
            network.allocation = try subnet.map {
                NetworkAllocation(vni: 4096, subnet: $0, gateway: try #require(IPv4Address("10.0.1.1")), mtu: 1398)
            }
            let spec = ClusterModel.ServiceSpec(
                name: "web", task: ClusterModel.TaskSpec(container: ClusterModel.ContainerSpec(image: "web")),
                endpointMode: .vip)
            var service = ClusterModel.Service(id: ServiceID(value: 5), spec: spec)
            service.virtualIPs = [VirtualIP(network: id, address: IPv4Address(10, 0, 1, 2))]
            service.ports = [ClusterModel.PortConfig(targetPort: 80, publishedPort: 8080)]
            func task(_ number: UInt8, isServing: Bool) -> ClusterTask {
                ClusterTask(
                    id: TaskID(value: UInt128(number)), serviceID: service.id, slot: 1, nodeID: NodeID(value: 77),
                    name: "web.\(number)", serviceName: "web", serviceVersion: 1, spec: spec.task,
                    networks: [ClusterModel.NetworkAttachment(network: id, address: IPv4Address(10, 0, 1, number))],
                    status: ClusterModel.TaskStatus(state: .running, isServing: isServing))
            }
            let changes: [Change] = [
                .observeNode(NodeID(value: 77), NodeStatus(state: .ready, address: "192.0.2.7"), nil),
                .create(.network(network)), .create(.service(service)), .create(.task(task(3, isServing: true))),
                .create(.task(task(4, isServing: false))),
            ]
            try await engine.cluster.apply(changes)
            let client = TestClient(engine: engine)
            #expect(try await client.get("/networks/shop").decoded(Docker.Network.self).Services == nil)
            let tasks = [Docker.NetworkTask(Name: "web.3", EndpointIP: "10.0.1.3", Info: ["Host IP": "192.0.2.7"])]
            let expected = Docker.NetworkService(VIP: "10.0.1.2", Ports: ["Target: 80, Publish: 8080"], Tasks: tasks)
            let shown = try await client.get("/networks/shop?verbose=true").decoded(Docker.Network.self)
            #expect(shown.Services == ["web": expected])
        }
    }

    /// The interfaces would end up in the other container.
    @Test func `A container in another one's network namespace is connected to no network`() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            var container = Docker.ContainerCreate(config: Docker.ContainerConfig(), HostConfig: Docker.HostConfig())
            container.config.Image = "web:1"
            container.HostConfig?.NetworkMode = "container:db"
            #expect(try await client.send("POST", "/containers/create?name=web", container).status == 201)
            let refused = try await client.send(
                "POST", "/networks/bridge/connect", Docker.NetworkConnect(Container: "web"))
            #expect(refused.status == 400 && refused.message.hasPrefix("container sharing network namespace"))
        }
    }

    @Test func `Containers connect and disconnect, and unused networks are pruned`() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            for name in ["used", "idle"] { try await create(client, name) }
            try await create(client, "back", driver: "overlay")
            var settings = Docker.EndpointSettings()
            settings.IPAMConfig = Docker.EndpointAddresses()
            settings.IPAMConfig?.IPv4Address = "172.18.0.9"
            let web = Docker.NetworkConnect(Container: "web", EndpointConfig: settings)
            #expect(try await client.send("POST", "/networks/used/connect", web).status == 200)
            let members = try await client.get("/networks/used").decoded(Docker.Network.self).Containers
            #expect(members[FakeNetworks.container]?.IPv4Address == "172.18.0.9/16")
            let pruned = try await client.send("POST", "/networks/prune").decoded(Docker.NetworksPruned.self)
            #expect(pruned.NetworksDeleted == ["idle", "back"])
            // A swarm-scoped macvlan network may need this config-only network, which only managers can know.
            var office = Docker.NetworkCreate(Name: "office")
            office.ConfigOnly = true
            #expect(try await client.send("POST", "/networks/create", office).status == 201)
            let again = try await client.send("POST", "/networks/prune").decoded(Docker.NetworksPruned.self)
            #expect(again.NetworksDeleted == nil)
            #expect(try await names(client).contains("office"))
            for (until, status) in [("9223372036854775807h", 400), ("1h30m", 200), ("soon", 400)] {
                let filters = TestClient.escaped(#"{"until":["\#(until)"]}"#)
                #expect(
                    try await client.send("POST", "/networks/prune?filters=\(filters)").status == status, "\(until)")
            }
            let gone = Docker.NetworkDisconnect(Container: "web")
            #expect(try await client.send("POST", "/networks/used/disconnect", gone).status == 200)
            #expect(try await client.send("POST", "/networks/used/disconnect", gone).status == 403)
        }
    }

    @Test func `Pruning spares excluded labels, and malformed filters are rejected`() async throws {
        try await FakeEngine.serve { engine in
            let client = TestClient(engine: engine)
            for (name, labels) in [("kept", ["keep": "1"]), ("held", ["hold": "1"]), ("idle", [:])] {
                var request = Docker.NetworkCreate(Name: name)
                request.Labels = labels
                #expect(try await client.send("POST", "/networks/create", request).status == 201)
            }
            func prune(_ filters: String) async throws -> TestClient.Answer {
                try await client.send("POST", "/networks/prune?filters=\(TestClient.escaped(filters))")
            }
            // Neither may be treated as a filter that matches everything.
            for filters in [#"{"label":{"keep":false}}"#, #"{"label":{"keep":1}}"#] {
                #expect(try await prune(filters).status == 400, "\(filters)")
            }
            let dangling = TestClient.escaped(#"{"dangling":["yes"]}"#)
            #expect(try await client.get("/networks?filters=\(dangling)").status == 400)
            // One matching label is enough to spare a network, as with containers, images and volumes.
            let pruned = try await prune(#"{"label!":["keep","hold"]}"#).decoded(Docker.NetworksPruned.self)
            #expect(pruned.NetworksDeleted == ["idle"])
        }
    }
}

import ClusterModel
import Primitives
import Testing

@testable import DockerSchema

/// An update keeps the fields that its client does not know.
@Suite struct SpecUpdateTests {
    private static func docker(_ minor: Int) -> SpecClient { .docker(APIVersion(major: 1, minor: minor)) }
    private static let clients =
        (24...50).map(docker) + [.swarmctl(.lastRelease), .swarmctl(.current)]

    private func update(_ json: some Sequence<UInt8>, by client: SpecClient, of current: ServiceSpec) throws
        -> ServiceSpec
    {
        let body = try RequestBody(decoding: json, as: Docker.ServiceSpec.self)
        let update = try SpecUpdate(body, from: client, current: current, resolving: Samples.references)
        do { return try ServiceSpec(update.spec, resolving: Samples.references) } catch { throw update.explain(error) }
    }

    private func update(
        container: String = "", task: String = "", service: String = "", by client: SpecClient = docker(50),
        of current: ServiceSpec
    ) throws -> ServiceSpec {
        let json = #"{"TaskTemplate":{"ContainerSpec":{"Image":"b"\#(container)}\#(task)}\#(service)}"#
        return try update(json.utf8, by: client, of: current)
    }

    private func json(of spec: ServiceSpec) throws -> JSONValue {
        try DockerJSON.decode(JSONValue.self, from: try DockerJSON.encode(Docker.ServiceSpec(spec)))
    }

    /// The part of a value that survives in a client which decodes it into its own types.
    private func read(_ value: JSONValue, _ field: KnownField?, by client: SpecClient) -> JSONValue? {
        guard client.knows(field) else { return nil }
        func object(_ value: JSONValue, _ members: [String: KnownField]) -> JSONValue {
            guard case .object(let all) = value else { return value }
            return .object(all.reduce(into: [:]) { $0[$1.key] = read($1.value, members[$1.key], by: client) })
        }
        switch (field?.shape, value) {
        case (.setting(let members), _), (.group(let members), _): return object(value, members)
        case (.list(let members, _), .array(let items)): return .array(items.map { object($0, members) })
        default: return value
        }
    }

    private func bare(_ change: (inout ServiceSpec) -> Void) -> ServiceSpec {
        var spec = ServiceSpec(name: "web", task: TaskSpec(container: ContainerSpec(image: "a")))
        change(&spec)
        return spec
    }

    @Test(arguments: clients) func aSpecThatIsSentBackIsUnchanged(client: SpecClient) throws {
        let current = try Samples.fullSpec()
        let sent = try #require(read(try json(of: current), KnownField.service, by: client))
        #expect(try update(try DockerJSON.encode(sent), by: client, of: current) == current)
    }

    /// A field without a row is kept, but the swarmctl of its release could not remove it once there is a newer daemon.
    @Test func everyFieldHasARow() throws {
        func missing(_ value: JSONValue, _ field: KnownField?, _ path: String) -> [String] {
            switch (field?.shape, value) {
            case (nil, _): [path]
            case (.setting(let members), .object(let all)), (.group(let members), .object(let all)):
                all.flatMap { missing($0.value, members[$0.key], "\(path).\($0.key)") }
            case (.list(let members, _), .array(let items)):
                items.flatMap { missing($0, KnownField(shape: .setting(members)), path) }
            default: []
            }
        }
        #expect(missing(try json(of: try Samples.fullSpec()), KnownField.service, "").sorted() == [])
    }

    @Test(arguments: clients) func aFieldWithoutARowIsKnownOnlyToThisVersion(client: SpecClient) {
        #expect(client.knows(nil) == (client == .swarmctl(.current)))
    }

    @Test func aClientIsRecognizedByItsHeaders() {
        func client(_ agent: String?) -> SpecClient {
            SpecClient(userAgent: agent, version: Docker.commonAPIVersion)
        }
        #expect(client(SpecClient.ownAgent) == .swarmctl(.current))
        #expect(client(nil) == Self.docker(47) && client("Docker-Client/28.2.2 (linux)") == Self.docker(47))
        #expect(SpecClient(userAgent: "curl/8", version: nil) == .docker(Docker.apiVersion))
    }

    @Test func omittedHostSettingsAndHooksAreKeptAndEmptyOnesCleared() throws {
        let current = try Samples.fullSpec()
        let former = current.task.container
        var container = try update(container: #","Privileges":{"Seccomp":{"Mode":"unconfined"}}"#, of: current).task
            .container
        var expected = former.host
        // The seccomp setting is in Docker's schema, so the update changes it.
        expected.systemCalls = .all
        #expect(container.host == expected)
        #expect(container.startHooks == former.startHooks && container.stopHooks == former.stopHooks)
        #expect(container.startSteps == former.startSteps)
        container = try update(
            container: #","HostConfig":{},"PreStart":[],"PostStart":[],"prestop":null"#,
            task: #","Resources":{"MemorySwappiness":-1}"#, of: current
        ).task.container
        #expect(container == ContainerSpec(image: "b"))
        #expect(try update(by: .swarmctl(.current), of: current).task.container == ContainerSpec(image: "b"))
    }

    /// Otherwise a client of API 1.41 would replace a subpath mount with the whole volume, and remove security
    /// restrictions.
    @Test(arguments: [(41, true), (47, false)]) func fieldsNewerThanTheClientsAPIVersionAreKept(
        minor: Int, isKept: Bool
    ) throws {
        let volume = ClusterModel.Mount.Source.volume(name: "v", copiesImageContent: true)
        let current = bare { spec in
            spec.task.container.mounts = [
                Mount(source: volume, target: "/a", subpath: "x"), Mount(source: volume, target: "/b", subpath: "y"),
            ]
            spec.task.container.noNewPrivileges = true
            spec.task.container.host.systemCalls = .profile(#"{"defaultAction":"SCMP_ACT_ALLOW"}"#)
        }
        let mounts = #","Mounts":[{"Type":"volume","Source":"w","Target":"/b"},{"Source":"v","Target":"/a"}]"#
        var container = try update(container: mounts, by: Self.docker(minor), of: current).task.container
        #expect(container.mounts.map(\.subpath) == ["", isKept ? "x" : ""])
        #expect(container.noNewPrivileges == isKept)
        #expect(container.host.systemCalls == (isKept ? current.task.container.host.systemCalls : .usual))
        container = try update(
            container: #","Privileges":{"Seccomp":{"Mode":"unconfined"},"NoNewPrivileges":false}"#,
            by: Self.docker(minor), of: current
        ).task.container
        #expect(container.host.systemCalls == .all && !container.noNewPrivileges)
    }

    /// Each case has the ports that are sent, as published and target port, and their addresses afterwards.
    @Test(
        arguments: [
            ([(8080, 80), (8080, 80)], ["127.0.0.1", "::1"]),
            ([(9090, 80), (8080, 80), (8080, 80)], [nil, "127.0.0.1", "::1"]),
            ([(9090, 80)], ["127.0.0.1"]), ([(8080, 81)], ["127.0.0.1"]), ([(9090, 81)], [nil]),
        ] as [([(Int, Int)], [String?])])
    func aPortKeepsItsHostAddress(sent: [(Int, Int)], expected: [String?]) throws {
        let current = bare { spec in
            spec.ports = ["127.0.0.1", "::1"].map {
                PortConfig(targetPort: 80, publishedPort: 8080, mode: .host, hostAddress: $0)
            }
        }
        let ports = sent.map { #"{"PublishedPort":\#($0),"TargetPort":\#($1),"PublishMode":"host"}"# }
        let spec = try update(service: #","EndpointSpec":{"Ports":[\#(ports.joined(separator: ","))]}"#, of: current)
        #expect(spec.ports.map(\.hostAddress) == expected)
    }

    @Test func aChangedPortKeepsItsHostAddressWithAWarningUnlessThatIsUnclear() throws {
        func ask(_ former: [PortConfig], _ sent: [(UInt16, UInt16)]) throws -> SpecUpdate {
            let ports = sent.map { PortConfig(targetPort: $1, publishedPort: $0, mode: .host) }
            let json = try DockerJSON.encode(Docker.ServiceSpec(bare { $0.ports = ports }))
            return try SpecUpdate(
                try RequestBody(decoding: json), from: Self.docker(50), current: bare { $0.ports = former },
                resolving: Samples.references)
        }
        let closed = PortConfig(targetPort: 80, publishedPort: 8080, mode: .host, hostAddress: "127.0.0.1")
        let open = PortConfig(targetPort: 80, publishedPort: 80, mode: .host)
        #expect(try ask([closed, open], [(80, 80), (8080, 80)]).warnings == [])
        let moved = try ask([closed], [(80, 80), (8080, 8000)])
        #expect(moved.spec.EndpointSpec?.Ports?.map(\.HostIP) == [nil, "127.0.0.1"])
        #expect(moved.warnings.count == 1 && moved.warnings[0].hasPrefix("EndpointSpec.Ports[1].HostIP is kept"))
        for former in [[closed, open], [open, closed], [closed]] {
            #expect(throws: Failure.self) { try ask(former, [(81, 80), (8081, 80)]) }
        }
        #expect(throws: Failure.self) { try ask([open, closed], [(8081, 80)]) }
    }

    @Test func aLimitOfSwapEndsWithTheLimitOfMemory() throws {
        let current = bare { ($0.task.limits.memoryBytes, $0.task.limits.swapBytes) = (1 << 30, 0) }
        let limited = try update(task: #","Resources":{"Limits":{"MemoryBytes":8000000}}"#, of: current)
        #expect(limited.task.limits.swapBytes == 0)
        #expect(try update(of: current).task.limits.swapBytes == nil)
    }

    @Test func aRemovedSettingTakesItsUnknownMembersAlong() throws {
        let current = try Samples.fullSpec()
        #expect(current.task.container.healthcheck?.startInterval != .zero)
        #expect(try update(by: Self.docker(41), of: current).task.container.healthcheck == nil)
    }

    @Test func aConflictWithAKeptSettingIsRefusedAndNamesIt() throws {
        let refusal = #expect(throws: Failure.self) {
            try update(container: #","Hostname":"h""#, of: bare { $0.task.container.host.sharesHostname = true })
        }
        #expect(refusal?.message.contains("the service keeps TaskTemplate.ContainerSpec.HostConfig") == true)
        #expect(throws: Failure.self) {
            try update(
                task: #","Resources":{"Limits":{"NanoCPUs":1000000000}}"#,
                of: bare { $0.task.container.host.cpuQuota = 5000 })
        }
    }
}

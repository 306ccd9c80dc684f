import ClusterModel
import Glibc
import NodeExchange
import NodeNetwork
import OverlayProtocol
import Primitives

/// Reads one command per line, and answers each with one line that starts with `ok` or `error`.
final class Driver {
    private let machine: NodeNetwork
    private let network: ClusterNetwork
    private let node: NodeID
    private var view = NetworkView(networks: [], endpoints: [], peers: [])
    private var tasks: [TaskID: ClusterTask] = [:]
    private var restored: [NodeNetwork.RunningTask] = []
    private var locals: [LocalNetwork] = []
    /// Kernel parameters for the next container.
    private var kernelParameters: [String: String] = [:]
    private var restoredPlain: [(container: LocalContainer, running: NodeNetwork.RunningTask)] = []

    init?(arguments: [String]) {
        guard arguments.count == 6, let number = UInt64(arguments[0]), let port = UInt16(arguments[2]),
            let keyByte = UInt8(arguments[5]),
            let keys = KeyPair(secretBytes: [UInt8](repeating: keyByte, count: 32))
        else { return nil }
        node = NodeID(value: UInt128(number))
        machine = NodeNetwork(runFolder: arguments[3], resolverFile: arguments[4])
        network = ClusterNetwork(
            machine,
            .init(
                cluster: ClusterID(value: 77), node: node, underlayAddress: arguments[1], dataPathPort: port, keys: keys
            ))
    }

    func run() async {
        while let line = readLine() {
            let words = line.split(separator: " ").map(String.init)
            guard let command = words.first else { continue }
            do {
                print("ok " + (try await perform(command, Array(words.dropFirst()))))
            } catch {
                print("error \(error)")
            }
            // libc buffers output to a pipe.
            fflush(nil)
        }
    }

    private func perform(_ command: String, _ words: [String]) async throws -> String {
        switch command {
        case "start": try await network.start()
        // For a machine without a cluster: `open` starts its local networking, and `alone` declares that no cluster
        // network will be started.
        case "open": try await machine.start()
        case "alone": try await machine.leave()
        case "local":
            locals.append(try local(words))
            try await machine.update(locals)
        case "sysctl": kernelParameters[words[0]] = words[1]
        case "plain": try await machine.attach(try plain(words), containerPID: try number(words[1]))
        case "idle": try await machine.keepUnconnected(try plain(words), containerPID: try number(words[1]))
        case "change": try await machine.change(try plain(words))
        case "replain":
            let container = try plain(words)
            restoredPlain.append((container, .init(task: container.task, pid: try number(words[1]))))
        case "key": return network.publicKey.description
        case "clear": view = NetworkView(networks: [], endpoints: [], peers: [])
        case "network": view.networks.append(try described(words))
        case "endpoint": view.endpoints.append(try endpoint(words))
        case "service":
            view.services.append(
                ServiceEndpoint(
                    network: try identifier(words[0]), service: try identifier(words[1]),
                    virtualIPs: try addresses(words[2]), name: words[3]))
        case "peer":
            let key = Hexadecimal.bytes(of: words[1]) ?? []
            view.peers.append(OverlayPeer(node: try identifier(words[0]), key: key, endpoint: words[2]))
        case "apply": try await network.update(view)
        case "attach":
            let task = try task(words)
            try await network.attach(task: task, containerPID: try number(words[1]))
            let text = network.resolverFile(for: task)
            tasks[task.id] = task
            return text.split(separator: "\n").joined(separator: ";")
        case "restore":
            let task = try task(words)
            tasks[task.id] = task
            restored.append(NodeNetwork.RunningTask(task: task, pid: try number(words[1])))
        case "restored":
            try await network.restore(restored)
            try await machine.restore(restoredPlain)
        case "tasks": try await network.restore(restored)
        case "replained": try await machine.restore(restoredPlain)
        case "detach": try await machine.detach(try identifier(words[0]))
        case "check": return try await machine.check().differences.joined(separator: "; ")
        case "repairs": return try await machine.check().repairs.map(\.difference).joined(separator: "; ")
        case "counters":
            let values = try await machine.counters().values
            return values.sorted { $0.key < $1.key }.map { "\($0.key)=\($0.value)" }.joined(separator: " ")
        case "remove": try await network.removeAll()
        case "stop": await machine.stop()
        case "stop-busy": await stopWhileReconciling()
        default: throw Failure(.invalidArgument, "unknown command \(command)")
        }
        return ""
    }

    /// Stops amid reconciliations, as a daemon does whose timers still run. Detaching an unknown task only reconciles.
    private func stopWhileReconciling() async {
        let reconciling = Task { [machine] in
            while !Task.isCancelled { try? await machine.detach(TaskID(value: 0)) }
        }
        await machine.stop()
        reconciling.cancel()
        await reconciling.value
    }

    /// `ID NAME SUBNET GATEWAY KIND [SUBNET OF IPV6]`
    private func local(_ words: [String]) throws -> LocalNetwork {
        guard let subnet = IPv4Network(words[2]) else { throw Failure(.invalidArgument, words[2]) }
        return LocalNetwork(
            id: try identifier(words[0]), name: words[1], subnet: subnet, gateway: try address(words[3]),
            isInternal: words[4] == "internal", isDefault: words[4] == "default",
            dualSubnet: words.count > 5 ? IPv6Network(words[5]).flatMap { DualSubnet(subnet, $0) } : nil)
    }

    /// Takes the same arguments as a task. The network with the lowest id gets the default route.
    private func plain(_ words: [String]) throws -> LocalContainer {
        let task = try task(words)
        let exit = task.networks.map(\.network).min()
        let endpoints = task.networks.enumerated().map { index, attachment in
            LocalEndpoint(
                network: attachment.network, interface: "eth\(index)", address: attachment.address, mac: attachment.mac,
                names: [task.name], isExit: attachment.network == exit)
        }
        return LocalContainer(task: task, endpoints: endpoints, links: words.count > 5 ? [words[5]: words[6]] : [:])
    }

    private func number<Number: FixedWidthInteger>(_ text: String) throws -> Number {
        guard let value = Number(text) else { throw Failure(.invalidArgument, "\(text) is no number") }
        return value
    }

    private func identifier<Entity>(_ text: String) throws -> Identifier<Entity> {
        Identifier(value: UInt128(try number(text) as UInt64))
    }

    private func address(_ text: String) throws -> IPv4Address {
        guard let value = IPv4Address(text) else { throw Failure(.invalidArgument, "\(text) is no address") }
        return value
    }

    private func addresses(_ text: String) throws -> [IPv4Address] {
        try text.split(separator: ",").map { try address(String($0)) }
    }

    /// `ID NAME VNI SUBNET GATEWAY MTU KIND NODE=ADDRESS,…`; the kind may be an IPv6 subnet.
    private func described(_ words: [String]) throws -> Network {
        guard let subnet = IPv4Network(words[3]) else { throw Failure(.invalidArgument, words[3]) }
        var allocation = NetworkAllocation(
            vni: try number(words[2]), subnet: subnet, gateway: try address(words[4]), mtu: try number(words[5]))
        for pair in words.dropFirst(7).joined().split(separator: ",") {
            let parts = pair.split(separator: "=").map(String.init)
            allocation.nodeAddresses[try identifier(parts[0])] = try address(parts[1])
        }
        var spec = NetworkSpec(
            name: words[1], isInternal: words[6] == "internal", isIngress: words[6] == "ingress")
        spec.ipv6Subnet = IPv6Network(words[6])
        return Network(id: try identifier(words[0]), spec: spec, allocation: allocation)
    }

    /// `NETWORK TASK NODE ADDRESS SERVICE NAME ALIASES SERVING PUBLISHED:TARGET[:udp],… [VIRTUALIP,…]`; `-` for an empty list.
    private func endpoint(_ words: [String]) throws -> NetworkEndpoint {
        NetworkEndpoint(
            network: try identifier(words[0]), task: try identifier(words[1]), node: try identifier(words[2]),
            address: try address(words[3]), serviceName: words[4], taskName: words[5],
            aliases: words[6] == "-" ? [] : words[6].split(separator: ",").map(String.init),
            isServing: words[7] == "1",
            ports: words[8] == "-"
                ? []
                : try words[8].split(separator: ",").map { pair in
                    let parts = pair.split(separator: ":").map(String.init)
                    return PortConfig(
                        protocol: parts.last == "udp" ? .udp : .tcp, targetPort: try number(parts[1]),
                        publishedPort: try number(parts[0]))
                }, virtualIPs: words.count > 9 ? try addresses(words[9]) : [])
    }

    /// `TASK PID NAME NETWORK=ADDRESS,… HOSTPORT:TARGET[:HOST]`
    private func task(_ words: [String]) throws -> ClusterTask {
        let networks: [NetworkAttachment] =
            words[3] == "-"
            ? []
            : try words[3].split(separator: ",").map { pair in
                let parts = pair.split(separator: "=").map(String.init)
                return NetworkAttachment(network: try identifier(parts[0]), address: try address(parts[1]))
            }
        let ports: [PortConfig] =
            words[4] == "-"
            ? []
            : try words[4].split(separator: ",").map { text in
                let parts = text.split(separator: ":", maxSplits: 2).map(String.init)
                return PortConfig(
                    targetPort: try number(parts[1]), publishedPort: try number(parts[0]), mode: .host,
                    hostAddress: parts.count > 2 ? parts[2] : nil)
            }
        var container = ContainerSpec(image: "none")
        (container.sysctls, kernelParameters) = (kernelParameters, [:])
        return ClusterTask(
            id: try identifier(words[0]), serviceID: ServiceID(value: 1), slot: 1, nodeID: node, name: words[2],
            serviceName: words[2], serviceVersion: 1, spec: TaskSpec(container: container),
            ports: ports, networks: networks)
    }
}

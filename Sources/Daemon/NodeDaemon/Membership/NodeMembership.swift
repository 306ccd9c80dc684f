import ClusterModel
import ClusterWire
import Primitives

/// The persisted membership data of a node, apart from its certificate.
struct NodeMembership: Sendable {
    /// `HOST:PORT`.
    var listenAddress: String
    var advertiseAddress: String
    var dataPathAddress: String
    var dataPathPort: UInt16
    /// 0 on a worker.
    var raftID: UInt64
    var managers: [String]
    /// Addresses of the other managers by Raft id, for a new manager that has not received them through the log yet.
    var peers: [UInt64: String]
    /// The interface that had the advertised address; empty if none had it.
    var interface = ""
    /// ``Cluster/lineage`` of this manager's state, for use when the log is unreadable. Nil if not known yet.
    var lineage: UInt64?
    /// The interface that had the data path address, if that is not the advertised one.
    var dataPathInterface = ""
    /// Addresses that ``Relocation`` has replaced by itself, oldest first. They may only have been late.
    var replacedHosts: [String] = []
    var replacedDataPaths: [String] = []
    /// This manager's earlier `HOST:PORT`s, until every worker knows the present one.
    var movedFrom: [String] = []
    /// A MAC address of the machine on which the workers know this node. A cloned machine has another one.
    var hardware = ""
    /// The addresses that the machine lacked when the node started, sorted. They are not persisted.
    var absent: [String] = []

    var host: String { (try? HostPort.split(advertiseAddress))?.host ?? advertiseAddress }

    var isOnOtherMachine: Bool { !hardware.isEmpty && !Interfaces.hardwareAddresses().values.contains(hardware) }

    mutating func noteHardware() {
        hardware = Interfaces.hardwareAddresses()[interface.isEmpty ? dataPathInterface : interface] ?? ""
    }

    var listenHost: String { (try? HostPort.split(listenAddress))?.host ?? listenAddress }

    /// Loopback stands in for an absent address, so that the node runs its tasks meanwhile.
    var boundDataPath: String { absent.contains(dataPathAddress) ? "127.0.0.1" : dataPathAddress }

    var boundListener: String {
        guard absent.contains(listenHost), let listened = try? HostPort.split(listenAddress) else {
            return listenAddress
        }
        return HostPort.join("127.0.0.1", listened.port)
    }

    var absenceWarning: String? {
        if absent.isEmpty { return nil }
        return
            "the machine does not have \(absent.joined(separator: " and ")), where other nodes reach it; swarmd waits "
            + "for it, or takes another address with --advertise-addr"
    }

    /// The managers including this node. A founder's stored list stays empty until the managers change.
    var knownManagers: [String] {
        raftID == 0 || managers.contains(advertiseAddress) ? managers : managers + [advertiseAddress]
    }

    /// The port at which other nodes reach this one; nil means the default port.
    var agentPort: UInt16? {
        guard let port = (try? HostPort.split(advertiseAddress))?.port, port != HostPort.usualPort else { return nil }
        return UInt16(exactly: port)
    }

    /// The advertised and the local address of this node; nil if the machine has the advertised one.
    func translatedContact(of node: NodeID, _ interfaces: [Interfaces.Address]) -> NodeContact? {
        let isTranslated = host != dataPathAddress && !interfaces.contains { $0.address == IPAddress(host) }
        guard isTranslated || !absent.isEmpty else { return nil }
        let local = HostPort.replacingWildcard(in: boundListener, with: boundDataPath)
        return NodeContact(node: node, address: advertiseAddress, privateAddress: local)
    }

    var text: String {
        """
        listen=\(listenAddress)
        advertise=\(advertiseAddress)
        data-path=\(dataPathAddress)
        data-path-port=\(dataPathPort)
        raft-id=\(raftID)
        managers=\(managers.joined(separator: ","))
        peers=\(peers.sorted { $0.key < $1.key }.map { "\($0.key)@\($0.value)" }.joined(separator: ","))
        interface=\(interface)
        lineage=\(lineage.map { "\($0)" } ?? "")

        """ + optionalLines
    }

    private var optionalLines: String {
        let lists = [
            ("data-path-interface", [dataPathInterface]), ("replaced", replacedHosts),
            ("replaced-data-paths", replacedDataPaths), ("moved-from", movedFrom), ("hardware", [hardware]),
        ]
        return lists.map { "\($0.0)=\($0.1.joined(separator: ","))\n" }.filter { !$0.hasSuffix("=\n") }.joined()
    }

    /// - Throws: ``Failure`` `dataLoss` naming what is missing.
    init(parsing text: String) throws(Failure) {
        var values: [String: String] = [:]
        for line in text.split(separator: "\n") {
            let parts = line.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
            if parts.count == 2 { values[parts[0]] = parts[1] }
        }
        guard let listen = values["listen"], let advertise = values["advertise"], let dataPath = values["data-path"],
            let port = values["data-path-port"].flatMap({ UInt16($0) }),
            let raftID = values["raft-id"].flatMap({ UInt64($0) }), let managers = values["managers"]
        else {
            throw Failure(
                .dataLoss,
                "identity/node.conf is damaged: move that folder aside (the key of the log is in it), start swarmd, and join "
                    + "the cluster again as a new node, or \(Remedy.restoreState) where this was the only manager")
        }
        self.init(
            listenAddress: listen, advertiseAddress: advertise, dataPathAddress: dataPath, dataPathPort: port,
            raftID: raftID, managers: managers.split(separator: ",").map(String.init),
            peers: NodeMembership.peers(values["peers"] ?? ""))
        interface = values["interface"] ?? ""
        lineage = values["lineage"].flatMap { UInt64($0) }
        func list(_ key: String) -> [String] { (values[key] ?? "").split(separator: ",").map(String.init) }
        dataPathInterface = values["data-path-interface"] ?? ""
        (replacedHosts, replacedDataPaths) = (list("replaced"), list("replaced-data-paths"))
        movedFrom = list("moved-from")
        hardware = values["hardware"] ?? ""
    }

    init(
        listenAddress: String, advertiseAddress: String, dataPathAddress: String, dataPathPort: UInt16, raftID: UInt64,
        managers: [String], peers: [UInt64: String]
    ) {
        self.listenAddress = listenAddress
        self.advertiseAddress = advertiseAddress
        self.dataPathAddress = dataPathAddress
        self.dataPathPort = dataPathPort
        self.raftID = raftID
        self.managers = managers
        self.peers = peers
    }

    private static func peers(_ text: String) -> [UInt64: String] {
        var result: [UInt64: String] = [:]
        for peer in text.split(separator: ",") {
            let parts = peer.split(separator: "@", maxSplits: 1).map(String.init)
            if parts.count == 2, let id = UInt64(parts[0]) { result[id] = parts[1] }
        }
        return result
    }
}

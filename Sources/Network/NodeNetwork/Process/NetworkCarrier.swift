import ClusterModel
import Glibc
import LinuxSystem
import NodeExchange
import OverlayProtocol
import Primitives
import Synchronization

/// The half of the network process that does the work: the encrypted data path, and the resolver for all containers.
///
/// It exits on any essential failure. The keeper then starts a new carrier and resends all duties.
final class NetworkCarrier {
    private struct TAP {
        var descriptor: SharedDescriptor
        var mtu: Int
    }

    /// The values that identify a container's resolver. If a resent duty has the same ones, pending lookups continue.
    private struct Served: Equatable {
        var socket: FileIdentity
        var upstreams: [String]?
        var search: [String]
    }

    private struct Member {
        var membership: ClusterNetwork.Membership
        var socket: FileIdentity
        var dataplane: Dataplane

        func isDoing(_ other: ClusterNetwork.Membership, _ socket: FileIdentity) -> Bool {
            (membership.cluster, membership.node, membership.keys.publicKey, self.socket)
                == (other.cluster, other.node, other.keys.publicKey, socket)
        }
    }

    /// Wakes the main thread when the data path has news about peers, or another thread has rejected a duty.
    private final class Bell: Sendable {
        let wakeUp: WakeUp
        /// Counts the data path threads that have answered a probe.
        let probed: LinuxSystem.Semaphore
        private let refusals = Mutex<[String: String]>([:])

        init() throws(Errno) {
            wakeUp = try WakeUp()
            probed = try LinuxSystem.Semaphore()
        }

        func refuse(_ duty: String, _ error: Errno) {
            refusals.withLock { $0[duty] = "its socket cannot be watched: \(error)" }
            wakeUp.signal()
        }

        func takeRefusals() -> [String: String] {
            refusals.withLock { refusals in
                defer { refusals = [:] }
                return refusals
            }
        }
    }

    private let channel: ProcessSocket
    private let bell: Bell
    /// The number of data path threads.
    private let threads: Int
    private let names: NameServer
    private let startedAt: Instant = Clock.now
    private let relays: LoopThread<RelayLoop>
    private var member: Member?
    private var view: NetworkView?
    private var taps: [UInt32: TAP] = [:]
    private var containers: [TaskID: Served] = [:]
    /// Sessions inherited from the replaced process, for the next membership.
    private var inherited: [PeerHandover] = []
    /// Whether the data path should be running, but is not.
    private var isBroken = false
    /// Rejected duties that are not reported to the keeper yet: the reasons by name.
    private var refusals: [String: String] = [:]
    /// Nodes whose tasks are left out of DNS answers.
    private var unreachable: Set<NodeID> = []
    /// The ``unreachable`` nodes last reported to the keeper, and when. Nil before the first report.
    private var told: (nodes: Set<NodeID>, at: Instant)?

    init(_ channel: ProcessSocket, threads: Int = OverlayThreads.count) throws(Errno) {
        self.channel = channel
        self.threads = threads
        let bell = try Bell()
        self.bell = bell
        names = try NameServer { bell.refuse($0, $1) }
        relays = try LoopThread()
        try names.start()
        try relays.start(name: "relays") { RelayLoop { bell.refuse($0, $1) } }
    }

    func run() -> Int32 {
        while true {
            do throws(Errno) {
                try sayRefusals()
                if isBroken { return 1 }
                try followPeers()
                let wait = unreachable.isEmpty ? -1 : ProcessLimits.unreachableRepeatMilliseconds
                guard channel.waitForMessage(or: bell.wakeUp, milliseconds: wait) else { continue }
                // Exit when the keeper is gone, because nothing else could end this process.
                guard let message = try channel.receive() else { return 0 }
                try perform(message)
            } catch { return 1 }
        }
    }

    /// Reports rejected duties, which `swarmd` resends later. Returns early if the socket is full and a request is
    /// waiting, because the keeper may be blocked sending to this process.
    private func sayRefusals() throws(Errno) {
        for (name, reason) in bell.takeRefusals() {
            // Forget the container, so that a resent duty starts from scratch.
            if let task = DutyName.task(of: name) { containers[task] = nil }
            refusals[name] = reason
        }
        while let (name, reason) = refusals.first, channel.waitForRoom() {
            refusals[name] = nil
            try channel.send(ProcessReply.refused(name, reason).bytes)
        }
    }

    private func followPeers() throws(Errno) {
        guard let silent = member?.dataplane.silentPeers() else { return }
        if silent != unreachable {
            unreachable = silent
            tellNames()
        }
        let repeatTime = Duration.milliseconds(Int64(ProcessLimits.unreachableRepeatMilliseconds))
        if let told, told.nodes == silent, silent.isEmpty || Clock.now < told.at + repeatTime { return }
        guard channel.waitForRoom() else { return }
        try channel.send(ProcessReply.unreachable(silent).bytes)
        told = (silent, Clock.now)
    }

    private func tellNames() {
        names.post(.unreadyPeers(view.map { UnreadyPeers($0) } ?? UnreadyPeers()))
        names.post(.clusterTables(view?.leading(past: unreachable).nameTables()))
    }

    private func perform(_ message: ProcessSocket.Message) throws(Errno) {
        let request: ProcessRequest
        do throws(DecodeError) { request = try ProcessRequest(bytes: message.bytes) } catch {
            return try channel.send(ProcessReply.failed("the network process: \(error)").bytes)
        }
        switch request {
        case .take(let record):
            do {
                let (bytes, descriptors) = try record.open(message.descriptors)
                try take(NetworkDuty(name: record.name, bytes: bytes), descriptors)
            } catch {
                // This process is about to exit, and its successor will reject the other duties again.
                if isBroken { refusals.removeAll() }
                refusals[record.name] = "\(error)"
            }
        case .drop(let name): drop(name)
        case .count(let number):
            // Wait for the relays, so that dropped ports are free by the time of the reply.
            try relays.settle()
            if number == ProcessLimits.probeNumber { try probeThreads() }
            if number == ProcessLimits.pathTestNumber { member?.dataplane.testIdlePaths() }
            var counters: NetworkCounters = counters
            counters.droppedTasks = try droppedTasks()
            try channel.send(ProcessReply.counted(number, counters).bytes)
        case .handOver: if let socket = transferSocket(message) { handOver(to: socket) }
        case .inherit: if let socket = transferSocket(message) { inherit(from: socket) }
        case .list, .end: break
        }
    }

    private func droppedTasks() throws(Errno) -> [TaskID] {
        // After a handover there is no member, and the resolver's thread has ended.
        guard member != nil, Clock.now - startedAt >= .seconds(ProcessLimits.unknownLookupSeconds), let view,
            view.endpoints.contains(where: \.isStopping)
        else { return [] }
        return AssignmentsAnswer.droppedTasks(among: view.endpoints, lookedUp: try names.recentAddresses())
    }

    /// Waits for the resolver and the data path, so that `swarmd` notices a hang of a single thread.
    private func probeThreads() throws(Errno) {
        let expected = member?.dataplane.probe { [bell] in bell.probed.signal() } ?? 0
        try names.settle()
        for _ in 0..<expected { try bell.probed.wait() }
    }

    /// The socket for a handover. If it is missing or breaks, new sessions are negotiated.
    private func transferSocket(_ message: ProcessSocket.Message) -> ProcessSocket? {
        guard let socket = message.descriptors.first, let copy = try? socket.descriptor.duplicate() else { return nil }
        return ProcessSocket(MessageSocket(copy), seconds: ProcessLimits.handoverSeconds)
    }

    /// Hands sessions and connections to the successor. The successor shares the sockets, so it receives everything
    /// that arrives from now on.
    private func handOver(to socket: ProcessSocket) {
        names.stop()
        let place = RelayHandoverBox()
        relays.post(.handOver(place))
        let sessions = member?.dataplane.handOver() ?? []
        member = nil
        try? relays.settle()
        try? SessionTransfer.send(sessions, place.take(), over: socket)
    }

    private func inherit(from socket: ProcessSocket) {
        let handover = SessionTransfer.receive(over: socket)
        inherited = handover.sessions
        relays.post(.resume(handover.relays))
    }

    private var counters: NetworkCounters {
        var counters = NetworkCounters()
        if let dataplane = member?.dataplane {
            counters = NetworkCounters(
                dataplane.counters(), sessions: dataplane.peers().count { $0.sessionSince != nil })
            counters.paths = PathReading.all(of: dataplane.peers(), now: Clock.now)
        }
        counters.values.merge(names.figures.values) { first, _ in first }
        return counters
    }

    private func take(_ duty: NetworkDuty, _ descriptors: [SharedDescriptor]) throws {
        switch duty {
        case .membership(let membership):
            guard let socket = descriptors.first else { throw Errno.invalidArgument }
            try join(membership, socket)
        case .view(let new):
            view = new
            tellNames()
            updateTables()
        case .tap(let vni, let mtu):
            guard let tap = descriptors.first else { throw Errno.invalidArgument }
            taps[vni] = TAP(descriptor: tap, mtu: Int(mtu))
            try member?.dataplane.addNetwork(vni: vni, tapDescriptor: tap.descriptor.number, mtu: Int(mtu))
        case .container(let container):
            guard descriptors.count == 2 else { throw Errno.invalidArgument }
            try serve(container, udp: descriptors[0], tcp: descriptors[1])
        case .localNames(let networks):
            names.post(.localTables(Dictionary(networks.map { ($0.network, $0.table) }) { first, _ in first }))
        case .upstreams(let addresses): names.post(.upstreams(addresses))
        case .relay(let relay, let port):
            guard let socket = descriptors.first else { throw Errno.invalidArgument }
            relays.post(.serve(relay, socket, port: port))
        }
    }

    private func drop(_ name: String) {
        switch name {
        case DutyName.membership:
            member?.dataplane.stop()
            member = nil
            inherited = []
        case DutyName.view:
            view = nil
            tellNames()
            updateTables()
        case DutyName.localNames: names.post(.localTables([:]))
        default:
            if let vni = DutyName.vni(of: name) {
                taps[vni] = nil
                member?.dataplane.removeNetwork(vni: vni)
            } else if let task = DutyName.task(of: name) {
                containers[task] = nil
                names.post(.forget(task))
            } else if let relay = DutyName.relay(of: name) {
                relays.post(.forget(relay))
            }
        }
    }

    private func join(_ membership: ClusterNetwork.Membership, _ socket: SharedDescriptor) throws {
        let place = try FileIdentity(socket.descriptor)
        // An unchanged membership is resent after an earlier carrier has rejected it. Keep the current sessions.
        if member?.isDoing(membership, place) == true { return }
        member?.dataplane.stop()
        member = nil
        isBroken = true
        let identity = OverlayInstance.Identity(
            cluster: membership.cluster, node: membership.node, keys: membership.keys)
        let dataplane = try Dataplane(
            identity: identity, socket: socket.descriptor.number, threads: threads, inheriting: inherited
        ) { [bell] in bell.wakeUp.signal() }
        inherited = []
        member = Member(membership: membership, socket: place, dataplane: dataplane)
        // Set tables and TAPs before starting, because datagrams may already be queued in the socket.
        updateTables()
        for (vni, tap) in taps.sorted(by: { $0.key < $1.key }) {
            do throws(Failure) {
                try dataplane.addNetwork(vni: vni, tapDescriptor: tap.descriptor.descriptor.number, mtu: tap.mtu)
            } catch { refusals[DutyName.tap(vni)] = "\(error)" }
        }
        try dataplane.start()
        isBroken = false
    }

    private func updateTables() {
        guard let member else { return }
        let own = IPAddress(member.membership.underlayAddress).map {
            UnderlayEndpoint(address: $0, port: member.membership.dataPathPort)
        }
        member.dataplane.update(
            view.map { OverlayTables(view: $0, node: member.membership.node, own: own) } ?? OverlayTables())
    }

    private func serve(_ container: ServedContainer, udp: SharedDescriptor, tcp: SharedDescriptor) throws {
        let served = Served(
            socket: try FileIdentity(udp.descriptor), upstreams: container.upstreams, search: container.search)
        if containers[container.task] == served {
            return names.post(.move(container.task, networks: container.networks, links: container.links))
        }
        containers[container.task] = served
        names.post(
            .serve(
                NameServer.Container(
                    task: container.task, networks: container.networks, udp: udp, tcp: tcp,
                    upstreams: container.upstreams, links: container.links, stack: container.stack,
                    search: container.search)))
    }
}

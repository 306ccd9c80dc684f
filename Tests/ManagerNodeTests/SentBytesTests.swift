import ClusterMessages
import ClusterModel
import Consensus
import GRPCCore
import Primitives
import Testing

@testable import ClusterWire
@testable import ManagerNode

/// Messages between nodes keep their bytes, so that nodes of different versions understand each other.
///
/// The bytes are those of Google's Protocol Buffers for Python, from the files in `Protocols/`. If they are not read or written after a
/// change, the change is wrong. `GoldenBytesTests` has the stored objects within these messages.
@Suite struct SentBytesTests {
    private let task = TaskID(value: 1)
    private let machine = NodeDescription(hostname: "h", resources: Resources())
    private let append = Append(
        previousIndex: 6, previousTerm: 2, commit: 4,
        entries: [
            LogEntry(index: 7, term: 2, kind: .normal, data: [5]), LogEntry(index: 8, term: 3, kind: .empty),
            LogEntry(
                index: 9, term: 3, kind: .membership(Membership(voters: [1, 2], outgoingVoters: [1], learners: [300]))),
        ])
    private let proposals = LinkContent.proposals([ForwardedProposal(number: 1, transaction: [2, 3])])
    private let outcomes = LinkContent.outcomes([
        ForwardedOutcome(number: 1, result: .applied(300)), ForwardedOutcome(number: 2, result: .notLeader),
        ForwardedOutcome(number: 3, result: .refused(Failure(.conflict, "stale"))),
    ])

    private func message(_ payload: Consensus.Message.Payload) -> Consensus.Message {
        Consensus.Message(from: 1, to: 2, term: 3, payload: payload)
    }

    /// Not all messages are `Equatable`: equal ones are written alike.
    private func checkReading<Value: MessageValue>(_ value: Value, _ hex: String) throws {
        let bytes = try #require(Hexadecimal.bytes(of: hex))
        let read = try Value(serialized: bytes)
        #expect(read.serialized() == value.serialized(), "\(hex) is read as \(read)")
    }

    private func check<Value: MessageValue>(_ value: Value, _ hex: String) throws {
        #expect(Hexadecimal.text(of: value.serialized()) == hex, "\(value)")
        try checkReading(value, hex)
    }

    private func raft(_ payload: Consensus.Message.Payload, _ hex: String) throws {
        try check(LinkContent.messages([message(payload)]), hex)
    }

    private func request<Request, Answer>(_: NodeCall<Request, Answer>, _ value: Request, _ hex: String) throws {
        try check(value, hex)
    }

    private func answer<Request, Answer>(_: NodeCall<Request, Answer>, _ value: Answer, _ hex: String) throws {
        try check(value, hex)
    }

    @Test func methodNames() {
        let methods: [(MethodDescriptor, String)] = [
            (NodeCalls.join.descriptor, "swarm.v1.Identity/Join"),
            (NodeCalls.renew.descriptor, "swarm.v1.Identity/Renew"),
            (NodeCalls.session.descriptor, "swarm.v1.Dispatcher/Session"),
            (NodeCalls.leave.descriptor, "swarm.v1.Control/Leave"),
            (NodeCalls.findNetwork.descriptor, "swarm.v1.Control/FindNetwork"),
            (NodeCalls.attach.descriptor, "swarm.v1.Control/Attach"),
            (NodeCalls.findImage.descriptor, "swarm.v1.Control/FindImage"),
            (NodeCalls.activeManagers.descriptor, "swarm.v1.Control/ActiveManagers"),
            (NodeCalls.readBlob.descriptor, "swarm.v1.Images/Read"),
            (NodeCalls.logs.descriptor, "swarm.v1.Agent/Logs"),
            (NodeCalls.installSnapshot.descriptor, "swarm.v1.Raft/InstallSnapshot"),
        ]
        for (descriptor, name) in methods {
            #expect(descriptor.fullyQualifiedMethod == name)
            #expect(AuthorizationTable.allows(.manager, method: name))
        }
    }

    @Test func raftMessages() throws {
        let known = KnownCommit(index: 4, term: 2)
        try raft(
            .requestVote(RequestVote(isPreVote: true, isTransfer: false, lastIndex: 6, lastTerm: 5, known: known)),
            "1a120a1008011001180220032806300540047802")
        try raft(
            .requestVote(RequestVote(isPreVote: false, isTransfer: true, lastIndex: 6, lastTerm: 5, known: known)),
            "1a140a12080310011802200328063005400470017802")
        try raft(
            .voteResponse(VoteResponse(isPreVote: true, isGranted: true, known: known)),
            "1a0e0a0c080210011802200340047802")
        try raft(
            .voteResponse(VoteResponse(isPreVote: false, isGranted: false, known: known)),
            "1a100a0e0804100118022003400448017802")
        try raft(
            .append(append),
            """
            1a360a340805100118022003280630023a07080210072201053a060803100818013a130803100918022a0b0a020102120101\
            1a02ac024004
            """)
        try raft(.appendResponse(.accepted(match: 9)), "1a0c0a0a08061001180220032809")
        try raft(
            .appendResponse(.rejected(at: 9, hintIndex: 7, hintTerm: 2)),
            "1a120a1008061001180220032809480150075802")
        try raft(.heartbeat(Heartbeat(commit: 4, readRound: 5)), "1a0e0a0c080710011802200340046005")
        try raft(.heartbeatResponse(HeartbeatResponse(readRound: 5)), "1a0c0a0a08081001180220036005")
        try raft(.timeoutNow, "1a0a0a08080a100118022003")
        try raft(.readIndex(context: 5), "1a0c0a0a080b1001180220036005")
        try raft(.readIndexResponse(ReadState(index: 9, context: 5)), "1a0e0a0c080c10011802200328096005")
    }

    @Test func linkFrames() throws {
        try check(
            LinkControl.hello(LinkHello(lane: .messages, member: 7, address: "a:1")),
            "0a09080110071a03613a31")
        try check(
            LinkControl.hello(LinkHello(lane: .heartbeats, member: 7, address: "a:1")),
            "0a09080210071a03613a31")
        try check(
            LinkControl.hello(LinkHello(lane: .proposals, member: 7, address: "a:1")),
            "0a09080310071a03613a31")
        try check(
            LinkControl.hello(LinkHello(lane: .introduction, member: 7, address: "a:1")),
            "0a09080410071a03613a31")
        try check(LinkControl.welcome, "1200")
        try check(
            LinkControl.refusal(Failure(.permissionDenied, "no")),
            "32170a117065726d697373696f6e2064656e69656412026e6f")
        try check(proposals, "22080a06080112020203")
        try check(outcomes, "2a240a05080110ac020a0408021a000a15080322110a08636f6e666c69637412057374616c65")
    }

    /// Managers of earlier versions write each length in four bytes.
    @Test func framesWithPaddedLengths() throws {
        try checkReading(
            LinkContent.messages([message(.append(append))]),
            """
            1abc8080000ab78080000805100118022003280630023a87808000080210072201053a060803100818013a13080310091802\
            2a0b0a0201021201011a02ac024004
            """)
        try checkReading(proposals, "228b8080000a86808000080112020203")
        try checkReading(
            outcomes,
            """
            2ab08080000a85808000080110ac020a8780800008021a808080000a95808000080322110a08636f6e666c69637412057374\
            616c65
            """)
    }

    @Test func snapshotPieces() throws {
        let metadata = SnapshotMetadata(index: 9, term: 2, membership: Membership(voters: [1]))
        try request(NodeCalls.installSnapshot, RaftSnapshotPiece.data([1, 2]), "0a020102")
        try request(
            NodeCalls.installSnapshot, RaftSnapshotPiece.message(message(.installSnapshot(metadata))),
            "121308091001180220036a09080910021a030a0101")
        try answer(NodeCalls.installSnapshot, EmptyMessage(), "")
    }

    @Test func identity() throws {
        let joining = AdmissionRequest(
            tokenSecret: "s", machine: Shared(machine), advertisedAddress: "a:1", hasLostLog: true,
            availability: .drain, labels: ["k": "v"])
        let admission = Admission(
            certificate: "c", rootCertificates: ["r"], managers: [ManagerStatus(raftID: 7, address: "a:1")], raftID: 8,
            dataPathPort: 4789, gaveLabels: true)
        try request(
            NodeCalls.join, joining,
            "0a017312140a016812056c696e75781a067838365f363422001a03613a31200128029203060a016b120176")
        try answer(
            NodeCalls.join, AdmissionAnswer.admission(admission),
            "0a170a01631201721a0708071203613a31200828b525900301")
        try request(
            NodeCalls.renew, RenewalRequest(advertisedAddress: "a:1", lineage: 0),
            "0a03613a31110000000000000000")
        try answer(NodeCalls.renew, AdmissionAnswer.notLeader(leader: "a:1"), "12050a03613a31")
        try answer(NodeCalls.renew, AdmissionAnswer.notLeader(leader: ""), "1200")
    }

    @Test func dispatch() throws {
        let registration = Registration(
            machine: machine, mark: [1], earlierMarks: [[], [2]], lineage: 3, underlayMTU: 1500, answers: true)
        let heartbeat = AgentHeartbeat(usage: [TaskUsage(task: task, nanoCPUs: 2, memoryBytes: 3)], volumes: [])
        let status = TaskStatus(state: .failed, container: ContainerStatus(containerID: "c", exitCode: -1))
        let assignments = AssignmentMessage(
            kind: .complete, sequence: 1, updates: [], managers: ["a:1"], heartbeatPeriod: .seconds(5), role: .worker)
        let end = SessionEnd(leaderAddress: "a:1", message: "m", isFenced: true)
        try request(
            NodeCalls.session, AgentMessage.registration(registration),
            "0a2c0a140a016812056c696e75781a067838365f363422001201011a001a010221030000000000000028dc0b3001")
        try request(NodeCalls.session, AgentMessage.heartbeat(AgentHeartbeat()), "1200")
        try request(
            NodeCalls.session, AgentMessage.heartbeat(heartbeat),
            "121a0a160a1000000000000000000000000000000001100218031200")
        try request(
            NodeCalls.session, AgentMessage.statuses([TaskReport(task: task, status: status)]),
            "1a290a270a1000000000000000000000000000000001121308c0052a0e0a016318ffffffffffffffffff01")
        try request(NodeCalls.session, AgentMessage.answer(sequence: 4), "22020804")
        try request(NodeCalls.session, AgentMessage.farewell, "2a00")
        try answer(
            NodeCalls.session, IfKnown(ManagerMessage.assignments(assignments)),
            "0a11100118013203613a313880e497d0124000")
        try answer(NodeCalls.session, IfKnown(ManagerMessage.end(end)), "120a0a03613a3112016d1801")
        try answer(
            NodeCalls.session, IfKnown(ManagerMessage.end(SessionEnd(message: "", isParted: true))),
            "12022001")
        try answer(NodeCalls.session, IfKnown(ManagerMessage.heartbeatAnswer), "1a00")
    }

    @Test func control() throws {
        let network = Network(id: NetworkID(value: 2), spec: NetworkSpec(name: "n"))
        let wanted = ContainerAttachment(container: task, network: network.id, names: ["c"])
        let refused = ContainerAttachment(container: task, network: network.id, names: [], outcome: .refused("full"))
        try request(
            NodeCalls.leave, LeaveRequest(mark: [1], earlierMarks: [[2]], takesBack: true),
            "0a01011201021801")
        try answer(NodeCalls.leave, LeaveAnswer(isGone: true, isTakenBack: true), "08012001")
        try answer(NodeCalls.leave, LeaveAnswer(leader: ""), "1200")
        try answer(NodeCalls.leave, LeaveAnswer(isCopy: true), "1801")
        try request(NodeCalls.findNetwork, ValueMessage("n"), "0a016e")
        try answer(
            NodeCalls.findNetwork, ValueMessage(network),
            "0a190a100000000000000000000000000000000212001a030a016e")
        try request(
            NodeCalls.attach, ListMessage([wanted]),
            "0a270a10000000000000000000000000000000011210000000000000000000000000000000021a0163")
        try answer(
            NodeCalls.attach, ListMessage([refused]),
            "0a2a0a1000000000000000000000000000000001121000000000000000000000000000000002320466756c6c")
        try request(NodeCalls.activeManagers, EmptyMessage(), "")
        try answer(NodeCalls.activeManagers, ActiveManagers(members: [1, 300]), "0a0301ac02")
    }

    @Test func images() throws {
        let holder = ImageLocation.Holder(node: NodeID(value: 3), address: "a:1")
        try request(NodeCalls.findImage, ValueMessage("web:1"), "0a057765623a31")
        try answer(
            NodeCalls.findImage, ImageLocation(digest: "d", isOfCluster: true, holders: [holder]),
            "0a016410011a170a10000000000000000000000000000000031203613a31")
        try request(NodeCalls.readBlob, BlobRequest(digest: "d", offset: 300, count: 4), "0a016410ac021804")
        try answer(NodeCalls.readBlob, ValueMessage<[UInt8]>([1, 2]), "0a020102")
    }

    @Test func logs() throws {
        let asked = LogsRequest(
            tasks: [task], stdout: true, stderr: false, follow: true, tail: 0, since: Timestamp(nanoseconds: -1),
            until: Timestamp(nanoseconds: 2))
        let frame = LogFrame(task: task, stream: .stderr, timestamp: Timestamp(nanoseconds: 2), data: [0xff])
        try request(
            NodeCalls.logs, asked,
            "0a100000000000000000000000000000000110012001280031ffffffffffffffff390200000000000000")
        try request(NodeCalls.logs, LogsRequest(tasks: [], stdout: false, stderr: true), "1801")
        try answer(
            NodeCalls.logs, LogFrames([frame], isPastOver: true),
            "0a200a100000000000000000000000000000000118022102000000000000002a01ff1001")
    }
}

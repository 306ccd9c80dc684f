public import ClusterModel
public import NodeExchange
public import Primitives

/// The first message of an agent's session.
public struct Registration: StructMessage {
    public var machine: NodeDescription
    /// Random bytes of this session, used to distinguish two machines with the same identity.
    public var mark: [UInt8]
    /// Marks of the sessions that this agent had or may have had before, newest last.
    public var earlierMarks: [[UInt8]]
    /// ``Cluster/lineage`` according to the node's own manager; nil if the node runs none.
    public var lineage: UInt64?
    /// The largest packet that reaches other nodes unfragmented, in bytes; 0 if unknown.
    public var underlayMTU: UInt32
    /// The shared assignments that the agent has from earlier sessions.
    public var held: [ViewDigest]

    public init(
        machine: NodeDescription, mark: [UInt8], earlierMarks: [[UInt8]] = [], lineage: UInt64? = nil,
        underlayMTU: UInt32 = 0, held: [ViewDigest] = []
    ) {
        self.machine = machine
        self.mark = mark
        self.earlierMarks = earlierMarks
        self.lineage = lineage
        self.underlayMTU = underlayMTU
        self.held = held
    }

    public static let blank = Registration(machine: .blank, mark: [])

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "machine", &machine)
        try coder.field(2, "mark", &mark)
        try coder.list(3, "earlier_marks", &earlierMarks)
        try coder.fixed(4, "lineage", &lineage)
        try coder.field(5, "underlay_mtu", &underlayMTU)
        // For 0.9.0: its leader asks an agent for acknowledgements only with this field.
        var answers = true
        try coder.field(6, "answers", &answers)
        try coder.list(7, "held", &held)
    }
}

public struct AgentHeartbeat: StructMessage {
    /// New resource usage samples of the tasks for which the managers have requested them.
    public var usage: [TaskUsage]
    /// The node's volumes that future tasks may use; nil if unchanged since the last report of this session.
    public var volumes: [NodeVolume]?
    /// See ``NodeDescription/removedVolumes``. Valid only together with `volumes`.
    public var removedVolumes: [VolumeIdentity]
    /// Nil if unchanged, too.
    public var frontDoor: DoorStatus?
    /// Only from entry nodes, while some service is measured.
    public var traffic: DoorTraffic?
    /// Nil if unchanged since the last report of this session.
    public var routes: NodeRoutes?
    /// All conditions of the node; nil if unchanged since the last report of this session, or not measured yet.
    public var conditions: [NodeCondition]?
    /// The number of a ``ManagerMessage/reachQuestion(number:)`` whose round trip has succeeded; 0 if there is none.
    public var reachAnswer: UInt64 = 0
    /// The answer to ``ManagerMessage/paths(_:)``.
    public var paths: PathInquiry?
    /// Whether the machine is about to shut down. The leader answers with ``ManagerMessage/handover(awaited:)``.
    public var asksForHandover = false
    /// Nil if unchanged since the last report of this session.
    public var backups: NodeBackups?

    public init(
        usage: [TaskUsage] = [], volumes: [NodeVolume]? = nil, removedVolumes: [VolumeIdentity] = [],
        frontDoor: DoorStatus? = nil, traffic: DoorTraffic? = nil, conditions: [NodeCondition]? = nil
    ) {
        self.conditions = conditions
        self.traffic = traffic
        self.usage = usage
        self.frontDoor = frontDoor
        self.volumes = volumes
        self.removedVolumes = removedVolumes
    }

    public static let blank = AgentHeartbeat()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.list(1, "usage", &usage)
        var list = volumes.map { ListMessage($0) }
        try coder.field(2, "volumes", &list)
        volumes = list?.elements
        try coder.field(3, "front_door", &frontDoor)
        try coder.field(4, "traffic", &traffic)
        var faults = conditions.map { ListMessage($0) }
        try coder.field(5, "conditions", &faults)
        conditions = faults?.elements
        try coder.field(30, "reach_answer", &reachAnswer)
        try coder.list(60, "removed_volumes", &removedVolumes)
        try coder.field(61, "routes", &routes)
        try coder.field(70, "paths", &paths)
        try coder.field(75, "asks_for_handover", &asksForHandover)
        try coder.field(80, "backups", &backups)
    }
}

public struct TaskReport: StructMessage {
    public var task: TaskID
    public var status: TaskStatus

    public init(task: TaskID, status: TaskStatus) {
        self.task = task
        self.status = status
    }

    public static let blank = TaskReport(task: TaskID(value: 0), status: .blank)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "task", &task)
        try coder.field(2, "status", &status)
    }
}

/// A message from an agent to its manager.
public indirect enum AgentMessage: ChoiceMessage {
    /// The first message of a session.
    case registration(Registration)
    case heartbeat(AgentHeartbeat)
    case statuses([TaskReport])
    case answer(AssignmentsAnswer)
    /// The machine is shutting down: the node is marked down at once, and its tasks stop.
    case farewell

    public func writeCase(to coder: inout MessageCoder) {
        switch self {
        case .registration(let registration): coder.write(1, registration)
        case .heartbeat(let heartbeat): coder.write(2, heartbeat)
        case .statuses(let reports): coder.write(3, ListMessage(reports))
        case .answer(let answer): coder.write(4, answer)
        case .farewell: coder.write(5, EmptyMessage())
        }
    }

    public static func readCase(_ number: Int, from coder: inout MessageCoder) throws(MessageError) -> AgentMessage? {
        switch number {
        case 1: return .registration(try coder.next("registration"))
        case 2: return .heartbeat(try coder.next("heartbeat"))
        case 3:
            let reports: ListMessage<TaskReport> = try coder.next("statuses")
            return .statuses(reports.elements)
        case 4: return .answer(try coder.next("answer"))
        case 5:
            let _: EmptyMessage = try coder.next("farewell")
            return .farewell
        default: return nil
        }
    }
}

/// Why a manager ends a session.
public struct SessionEnd: StructMessage, Hashable {
    /// `HOST:PORT` that the agent should connect to instead; empty if unknown.
    public var leaderAddress: String
    /// Human-readable reason.
    public var message: String
    /// Another machine with this node's identity is alive, so this one is fenced off.
    public var isFenced: Bool
    /// The node is a manager whose state has diverged from this one (same cluster, different lineage). It keeps its own
    /// state.
    public var isParted: Bool

    public init(leaderAddress: String = "", message: String, isFenced: Bool = false, isParted: Bool = false) {
        self.leaderAddress = leaderAddress
        self.message = message
        self.isFenced = isFenced
        self.isParted = isParted
    }

    public static let blank = SessionEnd(message: "")

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "leader_address", &leaderAddress)
        try coder.field(2, "message", &message)
        try coder.field(3, "is_fenced", &isFenced)
        try coder.field(4, "is_parted", &isParted)
    }
}

private struct LeaderTime: StructMessage {
    var time: Timestamp

    static let blank = LeaderTime(time: .zero)

    mutating func fields(_ coder: inout MessageCoder) throws(MessageError) { try coder.field(1, "time", &time) }
}

private struct ReachQuestion: StructMessage {
    var number: UInt64

    static let blank = ReachQuestion(number: 0)

    mutating func fields(_ coder: inout MessageCoder) throws(MessageError) { try coder.field(1, "number", &number) }
}

private struct Handover: StructMessage {
    var awaited: [String]

    static let blank = Handover(awaited: [])

    mutating func fields(_ coder: inout MessageCoder) throws(MessageError) { try coder.list(1, "awaited", &awaited) }
}

/// A message from a manager to an agent.
public indirect enum ManagerMessage: ChoiceMessage {
    case assignments(AssignmentMessage)
    case end(SessionEnd)
    /// Sent for each heartbeat. An agent that receives none tries another manager. `time` is the leader's clock.
    case heartbeatAnswer(time: Timestamp)
    /// Asks the node for a round trip through the overlay. It answers only if that succeeds.
    case reachQuestion(number: UInt64)
    case paths(PathInquiry)
    /// The services whose tasks on the node are still being replaced.
    case handover(awaited: [String])

    public func writeCase(to coder: inout MessageCoder) {
        switch self {
        case .assignments(let message): coder.write(1, message)
        case .end(let end): coder.write(2, end)
        case .heartbeatAnswer(let time): coder.write(3, LeaderTime(time: time))
        case .reachQuestion(let number): coder.write(9, ReachQuestion(number: number))
        case .paths(let inquiry): coder.write(10, inquiry)
        case .handover(let awaited): coder.write(11, Handover(awaited: awaited))
        }
    }

    public static func readCase(_ number: Int, from coder: inout MessageCoder) throws(MessageError) -> ManagerMessage? {
        switch number {
        case 1: return .assignments(try coder.next("assignments"))
        case 2: return .end(try coder.next("end"))
        case 3:
            let answer: LeaderTime = try coder.next("heartbeat_answer")
            return .heartbeatAnswer(time: answer.time)
        case 9:
            let question: ReachQuestion = try coder.next("reach_question")
            return .reachQuestion(number: question.number)
        case 10: return .paths(try coder.next("paths"))
        case 11:
            let handover: Handover = try coder.next("handover")
            return .handover(awaited: handover.awaited)
        default: return nil
        }
    }
}

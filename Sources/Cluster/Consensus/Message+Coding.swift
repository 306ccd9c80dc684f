public import Primitives

// Field names and numbers follow raft.proto.

extension Membership: StructMessage {
    public static let blank = Membership()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        var (voters, outgoing, learners) = (voters, outgoingVoters, learners)
        try coder.packed(1, "voters", &voters)
        try coder.packed(2, "outgoing_voters", &outgoing)
        try coder.packed(3, "learners", &learners)
        if coder.isReading { self = Membership(voters: voters, outgoingVoters: outgoing, learners: learners) }
    }
}

extension SnapshotMetadata: StructMessage {
    public static let blank = SnapshotMetadata()

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "index", &index)
        try coder.field(2, "term", &term)
        try coder.field(3, "membership", &membership)
    }
}

extension LogEntry: StructMessage {
    private enum KindNumber: UInt8, FieldEnum {
        case normal = 0
        case empty = 1
        case membership = 2
    }

    public static let blank = LogEntry(index: 0, term: 0, kind: .normal)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        var number: KindNumber =
            switch kind {
            case .normal: .normal
            case .empty: .empty
            case .membership: .membership
            }
        var changed = membership
        try coder.field(1, "term", &term)
        try coder.field(2, "index", &index)
        try coder.field(3, "kind", &number)
        try coder.field(4, "data", &data)
        try coder.field(5, "membership", &changed)
        if !coder.isReading { return }
        switch number {
        case .normal: kind = .normal
        case .empty: kind = .empty
        case .membership: kind = .membership(changed ?? Membership())
        }
    }
}

extension Message: StoredAs {
    /// One type for all kinds of messages; a field that a kind does not use is left out.
    public struct Stored: StructMessage {
        enum Kind: UInt8, FieldEnum {
            case unspecified = 0
            case preVote = 1
            case preVoteResponse = 2
            case vote = 3
            case voteResponse = 4
            case append = 5
            case appendResponse = 6
            case heartbeat = 7
            case heartbeatResponse = 8
            case installSnapshot = 9
            case timeoutNow = 10
            case readIndex = 11
            case readIndexResponse = 12
        }

        var kind = Kind.unspecified
        var from: RaftID = 0
        var to: RaftID = 0
        var term: Term = 0
        var logIndex: LogIndex = 0
        var logTerm: Term = 0
        var entries: [LogEntry] = []
        var commit: LogIndex = 0
        var isRefused = false
        var hintIndex: LogIndex = 0
        var hintTerm: Term = 0
        var context: UInt64 = 0
        var snapshot: SnapshotMetadata?
        var isTransfer = false
        var commitTerm: Term = 0

        public static let blank = Stored()

        public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
            try coder.field(1, "type", &kind)
            try coder.field(2, "from", &from)
            try coder.field(3, "to", &to)
            try coder.field(4, "term", &term)
            try coder.field(5, "log_index", &logIndex)
            try coder.field(6, "log_term", &logTerm)
            try coder.list(7, "entries", &entries)
            try coder.field(8, "commit", &commit)
            try coder.field(9, "reject", &isRefused)
            try coder.field(10, "hint_index", &hintIndex)
            try coder.field(11, "hint_term", &hintTerm)
            try coder.field(12, "context", &context)
            try coder.field(13, "snapshot", &snapshot)
            try coder.field(14, "is_transfer", &isTransfer)
            try coder.field(15, "commit_term", &commitTerm)
        }
    }

    public var stored: Stored {
        var stored = Stored()
        (stored.from, stored.to, stored.term) = (from, to, term)
        switch payload {
        case .requestVote(let vote):
            stored.kind = vote.isPreVote ? .preVote : .vote
            (stored.logIndex, stored.logTerm) = (vote.lastIndex, vote.lastTerm)
            stored.isTransfer = vote.isTransfer
            (stored.commit, stored.commitTerm) = (vote.known.index, vote.known.term)
        case .voteResponse(let response):
            stored.kind = response.isPreVote ? .preVoteResponse : .voteResponse
            stored.isRefused = !response.isGranted
            (stored.commit, stored.commitTerm) = (response.known.index, response.known.term)
        case .append(let append):
            stored.kind = .append
            (stored.logIndex, stored.logTerm) = (append.previousIndex, append.previousTerm)
            (stored.commit, stored.entries) = (append.commit, append.entries)
        case .appendResponse(.accepted(let match)): (stored.kind, stored.logIndex) = (.appendResponse, match)
        case .appendResponse(.rejected(let at, let hintIndex, let hintTerm)):
            (stored.kind, stored.isRefused, stored.logIndex) = (.appendResponse, true, at)
            (stored.hintIndex, stored.hintTerm) = (hintIndex, hintTerm)
        case .heartbeat(let heartbeat):
            (stored.kind, stored.commit, stored.context) = (.heartbeat, heartbeat.commit, heartbeat.readRound)
        case .heartbeatResponse(let response):
            (stored.kind, stored.context) = (.heartbeatResponse, response.readRound)
        case .installSnapshot(let metadata): (stored.kind, stored.snapshot) = (.installSnapshot, metadata)
        case .timeoutNow: stored.kind = .timeoutNow
        case .readIndex(let context): (stored.kind, stored.context) = (.readIndex, context)
        case .readIndexResponse(let read):
            (stored.kind, stored.logIndex, stored.context) = (.readIndexResponse, read.index, read.context)
        }
        return stored
    }

    public init(stored: Stored) throws(MessageError) {
        self.init(from: stored.from, to: stored.to, term: stored.term, payload: try stored.payload)
    }
}

extension Message.Stored {
    fileprivate var payload: Message.Payload {
        get throws(MessageError) {
            let known = KnownCommit(index: commit, term: commitTerm)
            switch kind {
            case .preVote, .vote:
                return .requestVote(
                    RequestVote(
                        isPreVote: kind == .preVote, isTransfer: isTransfer, lastIndex: logIndex, lastTerm: logTerm,
                        known: known))
            case .preVoteResponse, .voteResponse:
                return .voteResponse(
                    VoteResponse(isPreVote: kind == .preVoteResponse, isGranted: !isRefused, known: known))
            case .append:
                return .append(
                    Append(previousIndex: logIndex, previousTerm: logTerm, commit: commit, entries: entries))
            case .appendResponse:
                return .appendResponse(
                    isRefused
                        ? .rejected(at: logIndex, hintIndex: hintIndex, hintTerm: hintTerm)
                        : .accepted(match: logIndex))
            case .heartbeat: return .heartbeat(Heartbeat(commit: commit, readRound: context))
            case .heartbeatResponse: return .heartbeatResponse(HeartbeatResponse(readRound: context))
            case .installSnapshot: return .installSnapshot(snapshot ?? SnapshotMetadata())
            case .timeoutNow: return .timeoutNow
            case .readIndex: return .readIndex(context: context)
            case .readIndexResponse: return .readIndexResponse(ReadState(index: logIndex, context: context))
            case .unspecified: throw MessageError("type", "missing")
            }
        }
    }
}

import SwarmClient

/// The packets of git's push protocol, version 0, as gitprotocol-pack(5) describes them. Pure.
enum PushPacket {
    enum Band: UInt8 {
        case data = 1
        case progress = 2
    }

    static let flush = Array("0000".utf8)
    /// The longest packet that git sends, with its header.
    static let maximumBytes = 65_520
    /// The payload of our side-band packets. Each fits into a pipe that is reported as writable.
    static let bandBytes = 4000

    static func line(_ text: String) -> [UInt8] { framed(Array((text + "\n").utf8)) }

    /// Empty bytes make one empty packet, which keeps a connection alive.
    static func pieces(_ bytes: [UInt8], in band: Band) -> [[UInt8]] {
        stride(from: 0, to: max(1, bytes.count), by: bandBytes).map {
            framed([band.rawValue] + bytes[$0..<min(bytes.count, $0 + bandBytes)])
        }
    }

    private static func framed(_ payload: [UInt8]) -> [UInt8] {
        let payload = payload.prefix(maximumBytes - 4)
        let digits = String(payload.count + 4, radix: 16)
        return Array((String(repeating: "0", count: 4 - digits.count) + digits).utf8) + payload
    }

    /// Reads lines up to a flush packet.
    ///
    /// - Parameter read: returns exactly that many bytes, or nil at the end of the input.
    static func lines(_ read: (Int) throws -> [UInt8]?) throws -> [String] {
        let broken = CommandFailure("the client does not speak git's push protocol, or has gone away")
        var lines: [String] = []
        while true {
            guard let header = try read(4), header.allSatisfy({ "0123456789abcdefABCDEF".utf8.contains($0) }),
                let size = Int(String(decoding: header, as: UTF8.self), radix: 16)
            else { throw broken }
            if size == 0 { return lines }
            guard size > 4, size <= maximumBytes, var payload = try read(size - 4) else { throw broken }
            guard lines.count < CommitLimits.pushLines else {
                throw CommandFailure(
                    "the push has more than the limit of \(CommitLimits.pushLines) branches and tags: push only main")
            }
            if payload.last == UInt8(ascii: "\n") { payload.removeLast() }
            lines.append(String(decoding: payload, as: UTF8.self))
        }
    }
}

/// The request of a client before its pack. Pure.
struct PushRequest: Hashable, Sendable {
    struct Command: Hashable, Sendable {
        /// The commit that the client saw at this name, or ``PushRequest/noCommit``.
        var old: String
        var new: String
        var name: String

        var deletes: Bool { new == PushRequest.noCommit }
    }

    static let noCommit = String(repeating: "0", count: 40)
    static let branches = ["main", "master"]
    static let branchPrefix = "refs/heads/"
    /// The push option that deploys a commit which does not contain the deployed one.
    static let forceOption = "force"
    /// Deploys a commit that would be held.
    static let approveOption = "approve"
    private static let offered = "report-status delete-refs side-band-64k ofs-delta push-options object-format=sha1"

    var commands: [Command] = []
    var capabilities: Set<String> = []
    /// The commits whose parents a shallow clone lacks.
    var shallowRoots: [String] = []
    var options: [String] = []

    /// The server's first message.
    ///
    /// - Parameters:
    ///   - commit: the deployed commit, if this manager has its objects.
    ///   - branch: nil only offers these objects, so that the client pushes even the same commit again.
    static func advertisement(of commit: String?, as branch: String?) -> [UInt8] {
        let reference = commit.map { "\($0) \(branch.map { branchPrefix + $0 } ?? ".have")" }
        return PushPacket.line("\(reference ?? "\(noCommit) capabilities^{}")\0\(offered)") + PushPacket.flush
    }

    /// - Parameter read: as in ``PushPacket/lines(_:)``. It is not asked for any byte of the pack.
    init(_ read: (Int) throws -> [UInt8]?) throws {
        for line in try PushPacket.lines(read) {
            let parts = line.split(separator: "\0", maxSplits: 1, omittingEmptySubsequences: false)
            if parts.count == 2 { capabilities.formUnion(parts[1].split(separator: " ").map(String.init)) }
            let words = parts[0].split(separator: " ").map(String.init)
            func isID(_ index: Int) -> Bool { CommitFacts.isID(words[index]) && words[index].count == 40 }
            if words.count == 2, words[0] == "shallow", isID(1) {
                shallowRoots.append(words[1])
            } else if words.count == 3, isID(0), isID(1) {
                commands.append(Command(old: words[0], new: words[1], name: words[2]))
            } else {
                throw CommandFailure(
                    "\(String(line.prefix(100)).debugDescription) is not a command of git's push protocol")
            }
        }
        if capabilities.contains("push-options") { options = try PushPacket.lines(read) }
    }

    var hasPack: Bool { commands.contains { !$0.deletes } }
    var usesBands: Bool { capabilities.contains("side-band-64k") }

    /// The command whose commit is deployed, and its branch.
    var deployed: (command: Command, branch: String)? {
        for branch in PushRequest.branches {
            let command = commands.first { $0.name == PushRequest.branchPrefix + branch && !$0.deletes }
            if let command { return (command, branch) }
        }
        return nil
    }

    /// Whether the new commit may replace the stack's although it does not contain it. A client that was shown the
    /// stack's commit has made that check itself, unless its user wrote `--force`.
    func overrides(_ running: String) -> Bool {
        deployed?.command.old == running || options.contains(PushRequest.forceOption)
    }

    /// The server's last message, before it is put into a band.
    ///
    /// - Parameter refusal: why the commit of ``deployed`` does not run; nil if it does.
    func report(refusal: String?, stack: String) -> [UInt8] {
        guard capabilities.contains("report-status") else { return [] }
        let chosen = deployed?.command
        let lines = commands.map { command in
            let reason = command == chosen ? refusal : PushRequest.reason(against: command, stack: stack)
            return reason.map { "ng \(command.name) \($0)" } ?? "ok \(command.name)"
        }
        return (["unpack ok"] + lines).flatMap(PushPacket.line) + PushPacket.flush
    }

    private static func reason(against command: Command, stack: String) -> String {
        if command.deletes { return "nothing is deleted by a push: run `swarmctl stack rm \(stack)`" }
        guard command.name.hasPrefix(branchPrefix) else { return "tags and other references are not kept here" }
        let branch = String(command.name.dropFirst(branchPrefix.count))
        if branches.contains(branch) { return "one push deploys one branch" }
        return "only main or master is deployed: to deploy this branch, push \(branch):main"
    }
}

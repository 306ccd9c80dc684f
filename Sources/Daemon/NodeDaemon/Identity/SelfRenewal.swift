import ClusterWire
import Glibc
import LinuxSystem
import Logging
import ManagerNode
import Primitives

/// Lets a manager with an invalid certificate sign a new one, using the cluster's signing key from its own copy of the
/// state.
///
/// A certificate that is not valid yet was issued while a clock was ahead, or the local clock is behind now. The
/// manager cannot tell which, and signs in both cases: once its clock is correct, its next certificate will be too.
struct SelfRenewal {
    let manager: Manager
    let record: MembershipRecord
    let credentials: CredentialStore
    let log: Logger

    /// Timeout for replaying the committed entries from disk.
    private static let patience = Duration.seconds(10)
    private static let pause = Duration.milliseconds(20)

    private var isDue: Bool { credentials.current.certificate.validityProblem(at: Clock.wallTime) != nil }

    /// - Returns: whether a new certificate was issued. Existing connections still use the old one.
    func attempt() throws -> Bool {
        let now = Clock.wallTime
        let current = credentials.current
        guard let problem = current.certificate.validityProblem(at: now),
            let renewed = try manager.renewItself(current, at: now)
        else { return false }
        try record.update(with: renewed) { _ in }
        credentials.replace(with: renewed)
        let reason =
            switch problem {
            case .expired: "had expired"
            case .notYetValid: "was made while a clock was ahead"
            }
        log.notice("the certificate of this manager \(reason): it has signed a new one by its own copy of the state")
        return true
    }

    /// Runs at startup, before the manager contacts other nodes. Returns at once if the certificate is valid.
    func run() async throws {
        let deadline = Clock.now + SelfRenewal.patience
        while isDue, Clock.now < deadline {
            if try attempt() { return }
            try await Clock.sleep(for: SelfRenewal.pause)
        }
        if isDue { log.error("the certificate is not valid, and this node's state does not say that it is a manager") }
    }
}

/// Detects a lost Raft log: `identity/raft-begun` holds the Raft id for which a log was created here.
///
/// A member that restarts with an empty log could vote twice.
struct LogMark {
    private let folder: StateFolder
    private static let name = "identity/raft-begun"

    init(_ folder: StateFolder) {
        self.folder = folder
    }

    func write(_ raftID: UInt64) throws {
        if try folder.read(LogMark.name) != "\(raftID)\n" { try folder.write("\(raftID)\n", to: LogMark.name) }
    }

    /// Returns the reason why the manager must not start, or nil if it may.
    func loss(of raftID: UInt64) throws -> Failure? {
        guard raftID != 0, try folder.read(LogMark.name) == "\(raftID)\n", isEmpty("\(folder.path)/raft") else {
            return nil
        }
        return Failure(
            .dataLoss,
            "\(folder.path)/raft is gone, which held this manager's copy of the cluster's state: \(Remedy.rejoin) "
                + "with the token of \(Remedy.showToken("manager")) makes it a manager again with its containers, as long as the "
                + "other managers have a majority")
    }

    private func isEmpty(_ path: String) -> Bool {
        do throws(Errno) {
            return try File.names(in: path).allSatisfy { $0 == LogReserve.name || $0.hasSuffix(".tmp") }
        } catch { return error == .noSuchFile }
    }
}

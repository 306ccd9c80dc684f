import Compose
import Glibc
import LinuxSystem
import Operations
import StackClient
import SwarmClient

/// The dashboard's login password.
package struct DashboardPassword: Hashable {
    private let bytes: [UInt8]

    /// - Throws: ``CommandFailure`` if the password is too short.
    init(_ text: String) throws {
        let text = text.withoutOuterNewlines
        guard text.count >= DashboardLimits.passwordCharacters else {
            throw CommandFailure(
                "the password has \(text.count) characters, and needs \(DashboardLimits.passwordCharacters): "
                    + "a guessed password gives control of the cluster. Generate one with `openssl rand -base64 18`")
        }
        bytes = Array(text.utf8)
    }

    /// - Throws: ``CommandFailure`` if other users can read the file.
    package init(file path: String) throws {
        let text: String
        do {
            let file = try File.open(path, O_RDONLY)
            var status = stat()
            guard fstat(file.number, &status) == 0 else { throw Errno.current }
            // Group root is allowed: it has no other members, and systemd passes credentials to services that way.
            guard status.st_mode & 0o004 == 0, status.st_mode & 0o040 == 0 || status.st_gid == 0 else {
                throw CommandFailure("others can read the password in \(path): chmod 600 \(path)")
            }
            text = String(
                decoding: try file.readAll(maximumBytes: DashboardLimits.requestBytes), as: UTF8.self)
        } catch let error as Errno {
            let excess = UnreadableFile.isLarger(thanBytes: DashboardLimits.requestBytes)
            let reason = error == .fileTooLarge ? "\(excess)" : "\(error)"
            throw CommandFailure("cannot read the password in \(path): \(reason)")
        }
        do {
            try self.init(text)
        } catch let failure as CommandFailure { throw CommandFailure("\(path): \(failure.message)") }
    }

    /// Compares in a time that depends only on the length of `text`.
    func isSame(as text: String) -> Bool {
        let given = Array(text.utf8)
        var difference = given.count ^ bytes.count
        for (index, byte) in given.enumerated() { difference |= Int(byte ^ bytes[index % bytes.count]) }
        return difference == 0
    }
}

/// The sessions of logged-in browsers.
struct DashboardSessions {
    struct Entry {
        var session: String
        var end: Duration
        /// Nil after a login with the password.
        var seat: DashboardSeat?
        /// The time of the latest request; nil if the session has no idle timeout.
        var usedAt: Duration?

        func isOver(at now: Duration) -> Bool {
            end <= now || now - (usedAt ?? now) >= .seconds(DashboardLimits.idleSeconds) || seat?.hasEnded == true
        }
    }

    /// The oldest first.
    private var entries: [Entry] = []

    /// If there is no room, the oldest session of the identity that has the most ends.
    mutating func open(_ session: String, seat: DashboardSeat? = nil, endsWhenIdle: Bool = false, at now: Duration) {
        closeEnded(at: now)
        if entries.count >= DashboardLimits.sessions {
            let counts = Dictionary(entries.map { ($0.seat?.session?.user, 1) }, uniquingKeysWith: +)
            let most = counts.values.max()
            entries.remove(at: entries.firstIndex { counts[$0.seat?.session?.user] == most } ?? 0)
        }
        let end = now + .seconds(DashboardLimits.sessionSeconds)
        entries.append(Entry(session: session, end: end, seat: seat, usedAt: endsWhenIdle ? now : nil))
    }

    mutating func noteUse(of session: String, at now: Duration) {
        for index in entries.indices where entries[index].session == session && entries[index].usedAt != nil {
            entries[index].usedAt = now
        }
    }

    func entry(_ session: String, at now: Duration) -> Entry? {
        entries.first { $0.session == session && !$0.isOver(at: now) }
    }

    mutating func closeEnded(at now: Duration) { entries.removeAll { $0.isOver(at: now) } }

    mutating func close(_ session: String) { entries.removeAll { $0.session == session } }
}

/// Rate limiter for password guesses. Pure.
///
/// Each wrong password adds a delay for its client, and a shorter one for all clients together. A limited burst is
/// allowed.
struct LoginRateLimiter {
    private struct Rate {
        var atOnce: Int64
        var seconds: Int64

        /// - Parameter end: the time at which the accumulated delay runs out.
        func wait(until end: Duration, at now: Duration) -> Duration {
            let allowed = Duration.seconds((atOnce - 1) * seconds)
            return end - now - allowed
        }
    }

    private static let ofOne = Rate(
        atOnce: DashboardLimits.guesses, seconds: DashboardLimits.guessSeconds)
    private static let ofAll = Rate(
        atOnce: DashboardLimits.guessesOfAll, seconds: DashboardLimits.guessOfAllSeconds)

    /// When each client's accumulated delay runs out. The global limit bounds the number of entries.
    private var clients: [String: Duration] = [:]
    private var all = Duration.zero

    /// Seconds until the client may try again; nil if it may try now.
    func wait(of client: String, at now: Duration) -> Int64? {
        let own = LoginRateLimiter.ofOne.wait(until: clients[client] ?? .zero, at: now)
        let longest = max(own, LoginRateLimiter.ofAll.wait(until: all, at: now))
        guard longest > .zero else { return nil }
        let (seconds, rest) = longest.components
        return seconds + (rest > 0 ? 1 : 0)
    }

    mutating func noteWrong(_ client: String, at now: Duration) {
        clients = clients.filter { $0.value > now }
        clients[client] = max(clients[client] ?? now, now) + .seconds(LoginRateLimiter.ofOne.seconds)
        all = max(all, now) + .seconds(LoginRateLimiter.ofAll.seconds)
    }

    /// Treats an IPv6 /64 as one client, because a host can use many addresses in it.
    static func client(at address: String) -> String {
        var bytes = in6_addr()
        guard !address.hasPrefix("::ffff:"), inet_pton(AF_INET6, address, &bytes) == 1 else { return address }
        return withUnsafeBytes(of: bytes) { "\(Array($0.prefix(8)))" }
    }
}

import Operations

/// The seats of logged-in browsers. The managers store the sessions themselves, so a seat that has ended here is opened
/// again while its session lasts.
struct DashboardSessions {
    struct Entry {
        /// The cookie's value, followed by the page's key.
        var session: String
        var end: Duration
        /// Nil for the browser that came by the link.
        var seat: DashboardSeat?
        /// The time of the latest request.
        var usedAt: Duration = .zero

        func isOver(at now: Duration) -> Bool {
            end <= now || now - usedAt >= .seconds(DashboardLimits.idleSeconds) || seat?.hasEnded == true
        }
    }

    /// The oldest first.
    private var entries: [Entry] = []

    /// If there is no room, the oldest seat of the user who has the most ends. Of the seats that simultaneous requests
    /// open for one session, the first stays.
    mutating func open(_ session: String, seat: DashboardSeat?, at now: Duration) {
        closeEnded(at: now)
        guard entry(session, at: now) == nil else { return }
        if entries.count >= DashboardLimits.sessions {
            let counts = Dictionary(entries.map { ($0.seat?.session?.user, 1) }, uniquingKeysWith: +)
            let most = counts.values.max()
            entries.remove(at: entries.firstIndex { counts[$0.seat?.session?.user] == most } ?? 0)
        }
        let end = now + .seconds(DashboardLimits.sessionSeconds)
        entries.append(Entry(session: session, end: end, seat: seat, usedAt: now))
    }

    mutating func noteUse(of session: String, at now: Duration) {
        for index in entries.indices where entries[index].session == session { entries[index].usedAt = now }
    }

    func entry(_ session: String, at now: Duration) -> Entry? {
        entries.first { $0.session == session && !$0.isOver(at: now) }
    }

    func used(since time: Duration) -> [String] { entries.filter { $0.usedAt >= time }.map(\.session) }

    mutating func closeEnded(at now: Duration) { entries.removeAll { $0.isOver(at: now) } }

    mutating func close(_ session: String) { entries.removeAll { $0.session == session } }
}

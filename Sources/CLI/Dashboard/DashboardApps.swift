import NIOHTTP1

/// The requests of the page's gallery of applications, below `/apps`.
struct DashboardApps: Hashable {
    /// - Parameter words: the path's words after the first.
    init?(_ method: String, _ words: [String], _ query: DashboardQuery, _ body: [UInt8]) { nil }

    func answer(at seat: DashboardSeat) async throws -> DashboardAnswer { .text("page not found", .notFound) }
}

import DashboardPage
import Primitives
import Testing

@testable import Dashboard
@testable import SwarmClient

/// The tab Files, and the remedies. Their transfers are in the scenario `TransfersOfTheDashboard`.
@Suite struct DashboardFileTests {
    private func seat() throws -> DashboardSeat {
        DashboardSeat(try EngineClient(host: "unix:///nowhere", environment: [:]))
    }

    private func place() throws -> DashboardFiles.Place {
        try #require(DashboardFiles.Place(DashboardQuery("store=data&node=n1&path=%2Fa%20b")))
    }

    @Test func `A download's ticket works once, for its login, and for a minute`() throws {
        let (own, other, place) = (try seat(), try seat(), try place())
        var downloads = DashboardDownloads()
        for ticket in ["a", "b"] { try downloads.issue(ticket, for: place, pageKey: "key", seat: own, at: .zero) }
        #expect(downloads.pageKey(of: "a") == "key")
        let attempts: [(String, DashboardSeat, Int64)] = [
            ("c", own, 1), ("a", other, 1), ("a", own, 1), ("a", own, 2), ("b", own, 60),
        ]
        let paths: [String?] = attempts.map { downloads.redeem($0.0, seat: $0.1, at: .seconds($0.2))?.path }
        #expect(paths == [nil, nil, "/a b", nil, nil])
    }

    @Test func `Unused tickets hinder only their own login, until they expire`() throws {
        let (own, other, place) = (try seat(), try seat(), try place())
        var downloads = DashboardDownloads()
        for number in 0..<DashboardLimits.pendingDownloads {
            try downloads.issue("\(number)", for: place, pageKey: "", seat: own, at: .zero)
        }
        #expect(throws: CommandFailure.self) { try downloads.issue("a", for: place, pageKey: "", seat: own, at: .zero) }
        try downloads.issue("b", for: place, pageKey: "", seat: other, at: .zero)
        try downloads.issue("c", for: place, pageKey: "", seat: own, at: .seconds(60))
    }

    @Test func `A name cannot leave the header of its attachment`() {
        let value: String = DashboardFiles.Place.disposition("a\"; x\r\nSet-Cookie: ü").1
        #expect(value == "attachment; filename*=UTF-8''a%22%3B%20x%0D%0ASet-Cookie%3A%20%C3%BC")
    }

    @Test(arguments: ["/files/remove", "/files/folder", "/files/rename", "/files/restore", "/transfer", "/remedy/data"])
    func aGetChangesNothing(path: String) {
        #expect(DashboardRoute("GET", path, DashboardQuery("store=a&node=b&path=c&to=d&from=e"), []) == nil)
    }

    @Test func `Each button of the page is for a remedy that exists`() throws {
        let script = String(decoding: try #require(DashboardFile("remedies.js")).bytes, as: UTF8.self)
        let patterns: [String] = script.matches(of: #/\n  "([^"]+)": /#).map { String($0.output.1) }
        #expect(patterns.contains(Remedy.rollBack.rawValue))
        #expect(patterns.filter { Remedy(rawValue: $0) == nil } == [])
    }

    @Test func `A refusal lacks the request of the API`() {
        let failure = CommandFailure("POST /containers/78f9/exec is refused to ann: it needs an administrator")
        #expect(CommandFailure.pageText(of: failure) == "This is refused to ann: it needs an administrator")
    }
}

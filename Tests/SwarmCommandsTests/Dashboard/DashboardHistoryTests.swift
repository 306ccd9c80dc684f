import AccessSchema
import DockerSchema
import SourceSchema
import Testing

@testable import Dashboard
@testable import SwarmCommands

@Suite struct DashboardHistoryTests {
    private func revision(_ number: UInt64, _ image: String, key: String, by author: String? = nil) throws
        -> AccessJSON.Revision
    {
        let text = #"{"Name":"shop_web","TaskTemplate":{"ContainerSpec":{"Image":"\#(image)","Env":["KEY=\#(key)"]}}}"#
        var revision = AccessJSON.Revision(
            Number: number, Since: "2026-01-01T00:00:00Z",
            Services: [try DockerJSON.decode(Docker.ServiceSpec.self, from: text.utf8)])
        revision.Author = author
        return revision
    }

    @Test func `The page gets differences and drift without the values of variables`() throws {
        var source = SourceView(Stack: "shop", Kind: .followed, Branch: "main", State: .drifted)
        source.Deployed = SourceView.Deployment(Commit: "abc", Author: "Ann", Subject: "Go", Time: "", By: "n1")
        source.Deployed?.Revision = 2
        source.Drift = ["shop_web"]
        let revisions = [
            try revision(3, "web:2", key: "hunter2"), try revision(2, "web:2", key: "a"),
            try revision(1, "web:1", key: "a"),
        ]
        let history = DashboardHistory(revisions, source: source, previews: [], activity: [], networks: [:])
        let changed = "shop_web: environment.KEY changed"
        #expect(history.revisions.map(\.changes) == [[changed], ["shop_web: image web:1 → web:2"], []])
        #expect(
            history.revisions.map(\.rollback) == [
                [], [changed], ["shop_web: image web:2 → web:1, environment.KEY changed"],
            ])
        #expect(history.drift == [changed])
    }

    @Test func `Scripts find the columns of a history where they were`() throws {
        func titles(_ author: String?, isForTerminal: Bool) throws -> [String] {
            RevisionListing.listing(
                [try revision(1, "web:1", key: "a", by: author)], networks: [:], isForTerminal: isForTerminal
            )
            .columns.map(\.title)
        }
        #expect(try titles(nil, isForTerminal: true) == ["REVISION", "SINCE", "SERVICES", "CHANGES"])
        #expect(try titles("ann", isForTerminal: false) == ["REVISION", "SINCE", "SERVICES", "CHANGES", "AUTHOR"])
        #expect(try titles("ann", isForTerminal: true) == ["REVISION", "SINCE", "AUTHOR", "SERVICES", "CHANGES"])
    }

    @Test func `An action on a stack needs its name, and a rollback a revision`() {
        func route(_ verb: String, _ body: String) -> DashboardRoute? {
            DashboardRoute("POST", "/stack/\(verb)", DashboardQuery(""), Array(body.utf8))
        }
        #expect(route("rollback", #"{"name":"shop","revision":2}"#) == .stackAction("shop", .rollBack(to: 2)))
        #expect(
            route("rollback", #"{"name":"shop","revision":0}"#) == nil && route("rollback", #"{"name":"shop"}"#) == nil)
        #expect(route("remove", #"{"name":"shop"}"#) == .stackAction("shop", .remove))
        #expect(route("remove", #"{"name":""}"#) == nil)
    }

    @Test func `Wrong tickets are throttled, and a dashboard with a link takes none`() throws {
        let caller = DashboardCaller(isChange: true, host: "localhost", wish: .login, address: "192.0.2.9")
        var access = DashboardGuard(name: "1", password: try DashboardPassword("correct horse battery"))
        #expect(access.refusal(ofTicketFrom: caller, at: .zero) == nil)
        for _ in 0..<DashboardLimits.guesses { access.noteWrongTicket(from: caller, at: .zero) }
        #expect(access.refusal(ofTicketFrom: caller, at: .zero) == .wait(seconds: DashboardLimits.guessSeconds))
        var linked = DashboardGuard(name: "1", token: "t", session: "s")
        #expect(linked.refusal(ofTicketFrom: caller, at: .zero) == .isWrong)
    }
}

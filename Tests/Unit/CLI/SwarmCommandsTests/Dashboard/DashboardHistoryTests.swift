import AccessSchema
import DockerSchema
import SourceSchema
import Testing

@testable import CommandSupport
@testable import Dashboard
@testable import Operations
@testable import StackClient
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

    @Test func `A revision with only hidden changes says so`() throws {
        let revisions = [try revision(2, "web:1", key: ""), try revision(1, "web:1", key: "")]
        let history = DashboardHistory(revisions, source: nil, previews: [], activity: [], networks: [:])
        #expect(history.revisions.map(\.changes) == [["no visible change"], []])
        let listing = RevisionListing.listing(revisions, networks: [:], isForTerminal: true)
        #expect(listing.rows[0]["Changes"] == "no visible change")
    }

    @Test func `The activity has its digests apart`() {
        var entry = AccessJSON.AuditEntry()
        entry.Detail = "image web:1@sha256:a1 → web:1@sha256:b2, replicas 1 → 2"
        let row = DashboardHistory([], source: nil, previews: [], activity: [entry], networks: [:]).activity[0]
        #expect(row["Summary"] == "another build of web:1, replicas 1 → 2" && row["Digests"] == entry.Detail)
    }

    @Test func `The activity leaves out the reads of previews, unless they were refused`() {
        let entries =
            [("stack deploy", ""), ("stack env read", "no right")] + repeatElement(("stack files read", ""), count: 30)
        let log: [AccessJSON.AuditEntry] = entries.map { action, refusal in
            var entry = AccessJSON.AuditEntry()
            entry.Action = action
            entry.Refusal = refusal
            return entry
        }
        let history = DashboardHistory([], source: nil, previews: [], activity: log, networks: [:])
        #expect(history.activity.map { $0["Action"] } == ["stack env read", "stack deploy"])
    }

    @Test func `A failed deployment offers its rollback, and leaves the top after it`() throws {
        let text = """
            {"ID": "d1", "Stack": "shop", "Phase": "failed", "Turn": "", "Client": "", "Author": "", "RollsBack": false,
             "CreatedAt": "2026-01-01T00:00:00Z", "EndedAt": "2026-01-01T00:01:00Z", "RolledBack": false, "Changed": [],
             "Overtaken": [], "Steps": []}
            """
        let failed = try DockerJSON.decode(DeploymentView.self, from: text.utf8)
        func history(_ revisions: [AccessJSON.Revision]) -> DashboardHistory {
            var history = DashboardHistory(revisions, source: nil, previews: [], activity: [], networks: [:])
            history.add(deployments: [failed], of: revisions)
            return history
        }
        var revisions = [try revision(2, "web:2", key: ""), try revision(1, "web:1", key: "")]
        #expect(history(revisions).presentDeployment == "d1" && history(revisions).undoing == nil)
        revisions[0].Failed = ["shop_web"]
        revisions[1].RollbackTarget = true
        #expect(history(revisions).presentDeployment == "d1" && history(revisions).undoing?.revision == 1)
        revisions.insert(try revision(3, "web:1", key: ""), at: 0)
        revisions[0].Since = "2026-01-01T00:02:00Z"
        #expect(history(revisions).presentDeployment == nil && history(revisions).undoing == nil)
    }

    @Test func `Changes are told in words, with their digests apart`() throws {
        let (old, new) = (String(repeating: "a1", count: 32), String(repeating: "b2", count: 32))
        var source = SourceView(Stack: "shop", Kind: .followed, Branch: "main", State: .deployed)
        source.History = [SourceView.Deployment(Commit: "abc", Author: "Ann", Subject: "Go", Time: "", By: "n1")]
        var revisions = [
            try revision(2, "web:1@sha256:\(new)", key: "a"), try revision(1, "web:1@sha256:\(old)", key: "a"),
        ]
        revisions[0].Commit = "abc"
        let history = DashboardHistory(revisions, source: source, previews: [], activity: [], networks: [:])
        let newest = history.revisions[0]
        #expect(
            newest.changes == ["shop_web: another build of web:1"] && newest.exactChanges.first?.contains(new) == true)
        #expect(newest.subject == "Go" && newest.committer == "Ann" && history.revisions[1].subject == nil)
        #expect(history.revisions[1].rollback == newest.changes)
    }

    @Test(arguments: [
        ("secrets.key", "shop_key-0123abcd", "shop_key-4567abcd", "other content in the secret key"),
        ("volumes./www", "shop/files@sha256:01, read only", "shop/files@sha256:23, read only", "other files in /www"),
        ("image", "web:202601011200", "web:202601021200", "image web:202601011200 → web:202601021200"),
        ("deploy.labels.swarm.stack.build", "01", "23", ""),
    ])
    func `A change loses its digests`(field: String, old: String, new: String, words: String) {
        #expect(ChangeWords.plain(FieldChange(field: field, old: old, new: new)) ?? "" == words)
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
        let confirmed: DashboardRoute? = route("rollback", #"{"name":"shop","revision":2,"allowsLoss":true}"#)
        #expect(confirmed == .stackAction("shop", .rollBack(to: 2, allowsLoss: true)))
        #expect(
            route("rollback", #"{"name":"shop","revision":0}"#) == nil && route("rollback", #"{"name":"shop"}"#) == nil)
        #expect(route("remove", #"{"name":""}"#) == nil)
        #expect(route("approve", #"{"name":"shop","commit":"abc"}"#) == .stackAction("shop", .approve(commit: "abc")))
        #expect(route("approve", #"{"name":"shop"}"#) == nil && route("cancel", #"{"name":"shop"}"#) == nil)
        // An empty value is stored, and a missing one removes nothing.
        let (empty, bare) = (#"{"name":"shop","variable":"A","value":""}"#, #"{"name":"shop","variable":"A"}"#)
        #expect(route("set", empty) == .setVariable(stack: "shop", name: "A", value: ""))
        #expect(route("unset", bare) == .setVariable(stack: "shop", name: "A", value: nil))
        #expect(route("set", bare) == nil)
    }
}

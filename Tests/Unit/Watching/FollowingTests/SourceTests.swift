import ClusterModel
import ClusterState
import Primitives
import SourceSchema
import Testing

@testable import Following

@Suite struct SourceTests {
    @Test(arguments: [
        ("https://git.example/a.git", GitRemote.Transport.https), ("http://[::1]:8080/a", .http),
        ("ssh://git@git.example:2222/a", .ssh), ("git@git.example:a/b.git", .ssh), ("git://git.example/a", .git),
    ])
    func urlsOfGitsTransportsAreAccepted(url: String, transport: GitRemote.Transport) throws {
        #expect(try GitRemote.transport(of: url) == transport)
    }

    @Test(arguments: [
        "", "/srv/a.git", "./a:b", "file:///srv/a.git", "ext::sh", "-oProxyCommand=x:a", "ssh://-oX/a", "git@-x:a",
        "https://git.example/a b", "https://", "https://ann:secret@git.example/a", "https://secret@git.example/a",
    ])
    func otherURLsAreRefusedWithoutShowingAPassword(url: String) {
        let failure = #expect(throws: Failure.self) { try GitRemote.transport(of: url) }
        #expect(failure?.message.includes("secret") == false)
    }

    @Test(arguments: [
        (
            "git@h: Permission denied (publickey).\r\nfatal: Could not read from remote repository.",
            SourceCause.accessRefused
        ),
        ("fatal: could not read Username for 'http://h': terminal prompts disabled", .accessRefused),
        ("Host key verification failed.", .serverUntrusted),
        ("fatal: repository 'http://h/a/' not found", .repositoryMissing),
        ("fatal: unable to access 'https://h/a/': The requested URL returned error: 301", .repositoryMissing),
        ("Gitea: Public (Deploy) Key: 1:k is not authorized to read acme/shop.", .accessRefused),
        ("fatal: unable to access 'http://h/': Operation too slow. Less than 1 bytes/sec", .serverSlow),
        ("ssh: connect to host h port 22: Connection refused", .serverUnreachable),
    ])
    func gitsErrorsGetTheirCause(errors: String, cause: SourceCause) {
        guard case .fault(let found, let message) = PollOutcome(errors: errors) else {
            Issue.record("no fault")
            return
        }
        #expect(found == cause && !message.contains(where: \.isNewline))
    }

    @Test func aReasonIsTakenOutOfItsFrame() {
        let reason = "remote: ERROR: The project you were looking for could not be found"
        let rule = "remote: \nremote: ========\nremote: \n"
        let outcome = PollOutcome(errors: "\(rule)\(reason)\n\(rule)fatal: Could not read from remote repository.\n")
        #expect(outcome == .fault(.repositoryMissing, "the server has no such repository, or hides it: \(reason)"))
    }

    @Test(arguments: 0..<50 as Range<UInt64>)
    func anyListingGivesValidBranchesWithValidPreviewNames(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        let pieces = ["a", "B", "9", "/", "-", ".", "_", "é", "$(x)", ";", "'", "*", " ", "\t", "\0", "long-long-long"]
        var listing = "\(FollowWorld.commit(1))\trefs/heads/main\n"
        for _ in 0..<100 {
            let name = (0..<Int.random(in: 0..<6, using: &random)).compactMap { _ in
                pieces.randomElement(using: &random)
            }
            listing += "\(FollowWorld.commit(2))\trefs/heads/\(name.joined())\n"
        }
        guard case .heads(let heads) = PollOutcome(listing: Array(listing.utf8) + [0xff]) else {
            Issue.record("no heads")
            return
        }
        #expect(heads["main"] == FollowWorld.commit(1) && heads.count > 10)
        for branch in heads.keys {
            #expect(!branch.hasPrefix("-") && !branch.contains { "* \t\0".contains($0) })
            for slug in PreviewName.slugs(of: branch) {
                #expect(try HostName(slug).description == slug && slug.count <= FollowLimits.slugCharacters)
            }
        }
    }

    @Test func credentialsStayWithTheirURL() throws {
        var source = StackSource()
        func follow(_ url: String, token: String? = nil) throws -> String? {
            var settings = SourceSettings(URL: url, Branch: "main")
            settings.Token = token
            let secrets = SourceSecrets(privateKey: "", publicKey: "", webhook: url, authorization: token)
            try source.follow(settings, secrets, in: ClusterTables(), now: .zero)
            return source.repository?.authorization
        }
        #expect(try follow("https://a.example/x", token: "t") == "t")
        #expect(try follow("https://a.example/x") == "t")
        #expect(try follow("https://b.example/x") == "")
        #expect(source.repository?.webhookSecret == "https://a.example/x")
    }

    @Test(arguments: [
        ("tasks-failed", "the probe says hunter2", "tasks of the commit have failed: (hidden)"),
        ("a-newer-cause", "the probe says hunter2", "the deployment has failed: (hidden)"),
        ("refused", "compose.yml:3: not ready: no such key\nhunter2", "compose.yml:3: not ready: no such key"),
        ("", "not ready: hunter2", "not ready: (hidden)"),
    ])
    func viewersGetAFailureByItsCause(cause: String, message: String, shown: String) {
        var (source, report) = (StackSource(), CommitReport(Outcome: .failed, Message: message))
        (source.attempt, report.Cause) = (SourceDeployment(), cause)
        source.finish(.reported(report), wasWhole: true, retries: false, now: .zero)
        #expect(SourceView(stack: "shop", source, production: nil, drift: [], isOutline: true, now: .zero).Why == shown)
    }

    @Test func aPushHoldsItsLeaseAndAnInterruptedOneLeavesItsRevision() throws {
        func push(_ id: String, _ outcome: CommitReport.Result? = nil) -> PushUpdate {
            PushUpdate(
                ID: id, Branch: "main", Commit: FollowWorld.commit(1), Author: "ann", Subject: "",
                Report: outcome.map { CommitReport(Outcome: $0) })
        }
        var source = StackSource()
        let late = Timestamp.zero + PushUpdate.leaseDuration
        try source.apply(push("a"), by: "ann", revision: 3, in: ClusterTables(), now: .zero)
        #expect(throws: Failure.self) { try source.check(push("b"), in: ClusterTables(), now: .zero) }
        #expect(SourceView(stack: "shop", source, production: nil, drift: [], now: late).Cause == "interrupted")
        try source.apply(push("b"), by: "bob", revision: 4, in: ClusterTables(), now: late)
        #expect(source.returnRevision == 3)
        #expect(throws: Failure.self) { try source.check(push("a", .deployed), in: ClusterTables(), now: late) }
        for _ in 0..<2 {
            try source.apply(push("b", .deployed), by: "bob", revision: 5, in: ClusterTables(), now: late)
        }
        #expect(source.history.map(\.revision) == [5] && source.attempt == nil && source.returnRevision == nil)
    }
}

import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import Orchestration

extension World {
    fileprivate init(hosts: [String]) throws {
        try self.init()
        try setACME { ($0.accountKey, $0.thumbprint) = ([1], "print") }
        for (number, host) in hosts.enumerated() {
            try service("web\(number)") { ($0.labels, $0.task.httpPorts) = ([HTTPRoute.label: host], [0]) }
        }
    }

    fileprivate var acme: ACMESettings { tables.cluster?.frontDoor.acme ?? ACMESettings() }

    fileprivate mutating func setACME(_ change: (inout ACMESettings) -> Void) throws {
        var cluster = try #require(tables.cluster)
        change(&cluster.frontDoor.acme)
        try apply([.update(.cluster(cluster), bySpec: true)])
    }

    /// Stores the record of an attempt that got a certificate for so many days, or failed.
    fileprivate mutating func attempt(_ host: String, days: Int? = nil) throws {
        var record = HostCertificate(id: CertificateID(using: &random), host: host)
        record.beginAttempt(with: acme, at: now)
        if let days {
            record.finishAttempt(pem: "pem", notBefore: now, notAfter: now + .seconds(days * 86_400), at: now)
        } else {
            record.failAttempt("refused", retryAfter: nil, at: now)
        }
        try create(.certificate(record))
    }

    fileprivate func certificatePlan(
        after seconds: Int = 0, running: Set<HostName> = [], checks: [HostName: HostChecks] = [:]
    ) -> CertificatePlan {
        CertificatePlan(tables, running: running, checks: checks, now: now + .seconds(seconds))
    }
}

@Suite struct CertificatePlanTests {
    @Test func withoutRoutesThereIsNothingToDo() throws {
        let plan = try World().certificatePlan()
        #expect(!plan.needsAccount && plan.starts.isEmpty && plan.nextLook == nil)
    }

    @Test func theAccountComesFirst() throws {
        var world = try World(hosts: ["a.example.com"])
        #expect(world.certificatePlan().starts.count == 1)
        try world.setACME { $0.thumbprint = "" }
        #expect(world.certificatePlan().needsAccount && world.certificatePlan().starts.isEmpty)
    }

    @Test(arguments: [(90, 60), (6, 3)]) func renewalDependsOnTheLifetime(days: Int, due: Int) throws {
        var world = try World(hosts: ["a.example.com"])
        try world.attempt("a.example.com", days: days)
        #expect(world.certificatePlan(after: due * 86_400 - 1).starts.isEmpty)
        #expect(world.certificatePlan(after: due * 86_400).starts.count == 1)
        try world.setACME { $0.email = "ops@example.com" }
        #expect(world.certificatePlan().starts.isEmpty)
        try world.setACME { $0.directory = "https://ca.test/dir" }
        #expect(world.certificatePlan().starts.count == 1)
    }

    /// The certificate lasts 90 days, and is due after 60.
    @Test(arguments: [(-2, -1, 0), (-2, 4, 2), (10, 12, 11), (59, 69, 60), (62, 64, 63), (100, 102, 75)])
    func theAuthoritysWindowMovesARenewal(start: Int, end: Int, due: Int) throws {
        var world = try World(hosts: ["a.example.com"])
        try world.attempt("a.example.com", days: 90)
        let now = world.now
        func day(_ number: Int) -> Timestamp { now + .seconds(number * 86_400) }
        var record = try #require(world.tables.certificates.sorted.first)
        for share in [0.5, 0.25] {
            record.scheduleRenewal(in: day(start)...day(end), share: share, at: now)
            #expect(record.renewAt > day(due) - .seconds(1) && record.renewAt < day(due) + .seconds(1))
        }
    }

    @Test func anAuthorityThatAlwaysWantsARenewalIsAskedLessOften() throws {
        var world = try World(hosts: ["a.example.com"])
        try world.attempt("a.example.com", days: 90)
        var inquiries = RenewalInquiries()
        var minutes: [Int] = []
        for minute in 0..<100 {
            let now = world.now + .seconds(60 * minute)
            for host in inquiries.begin(world.tables, now: now) {
                inquiries.finish(host, renewAt: now, retryAfter: .zero, now: now)
                minutes.append(minute)
            }
        }
        #expect(minutes == [0, 1, 5, 21, 85])
    }

    @Test func newSettingsEndABackOff() throws {
        var world = try World(hosts: ["a.example.com"])
        try world.attempt("a.example.com")
        #expect(world.certificatePlan(after: 59).starts.isEmpty && world.certificatePlan(after: 60).starts.count == 1)
        try world.setACME { $0.skipsCheck = true }
        #expect(world.certificatePlan().starts.count == 1)
    }

    @Test func failuresStayWithinTheAuthoritysLimits() {
        var (record, now, minutes) = (HostCertificate.blank, Timestamp.zero, [Int64]())
        for _ in 0..<8 {
            minutes.append((now - .zero).components.seconds / 60)
            record.beginAttempt(with: ACMESettings(), at: now)
            record.failAttempt("refused", retryAfter: nil, at: now)
            now = record.retryAt
        }
        #expect(minutes == [0, 1, 5, 21, 85, 341, 821, 1301])
        record.failAttempt("limited", retryAfter: .seconds(86_400), at: now)
        #expect(record.retryAt == now + .seconds(86_400))
    }

    @Test func attemptsComeCloserBeforeACertificateExpires() {
        var (record, now, minutes) = (HostCertificate.blank, Timestamp.zero, [Int64]())
        record.notAfter = .zero + .seconds(725 * 60)
        for _ in 0..<13 {
            minutes.append((now - .zero).components.seconds / 60)
            record.beginAttempt(with: ACMESettings(), at: now)
            record.failAttempt("refused", retryAfter: nil, at: now)
            now = record.retryAt
        }
        #expect(minutes == [0, 1, 5, 21, 85, 341, 533, 629, 677, 701, 717, 733, 1213])
        record.failAttempt("limited", retryAfter: .seconds(86_400), at: .zero)
        #expect(record.retryAt == .zero + .seconds(86_400))
    }

    @Test func aStuckOrderIsReplaced() {
        var (record, dropped) = (HostCertificate.blank, [Int]())
        for number in 1...9 {
            record.beginAttempt(with: ACMESettings(), at: .zero)
            (record.orderURL, record.orderKey) = ("https://ca.test/1", [1])
            record.failAttempt("undecided", retryAfter: nil, at: .zero)
            if record.orderURL.isEmpty, record.orderKey.isEmpty { dropped.append(number) }
        }
        #expect(dropped == [4, 8])
    }

    @Test func dnsIsUsedAfterTheAuthorityHasFailedByHTTP() {
        var (record, settings) = (HostCertificate.blank, ACMESettings())
        record.failAttempt(record.validationFault(usesDNS: false) + "no address", retryAfter: nil, at: .zero)
        #expect(!record.fallsBackToDNS(with: settings))
        settings.dnsHook = "/hook"
        record.beginAttempt(with: settings, at: .zero)
        #expect(record.fallsBackToDNS(with: settings))
        for fault in [record.validationFault(usesDNS: true) + "no record", "busy"] {
            record.failAttempt(fault, retryAfter: nil, at: .zero)
            #expect(!record.fallsBackToDNS(with: settings))
        }
    }

    @Test func anInterruptedAttemptBacksOffAndKeepsItsOrder() {
        var (record, settings) = (HostCertificate.blank, ACMESettings())
        record.beginAttempt(with: settings, at: .zero)
        (record.orderURL, record.orderKey) = ("https://ca.test/1", [1])
        record.beginAttempt(with: settings, at: .zero)
        #expect(record.retryAt == .zero + .seconds(6) && record.isFinalizing(with: settings))
        settings.directory = "https://other.test/dir"
        record.beginAttempt(with: settings, at: .zero)
        #expect(record.orderURL.isEmpty && record.orderKey.isEmpty)
    }

    @Test func recordsOutlastTheirHosts() throws {
        var world = try World(hosts: [])
        try world.attempt("a.example.com", days: 1)
        try world.attempt("b.example.com")
        #expect([59, 60, 86_400].map { world.certificatePlan(after: $0).deletions.count } == [0, 1, 2])
        #expect(world.certificatePlan(after: 60).nextLook == world.now + .seconds(86_400))
        #expect(world.certificatePlan(after: 60, running: [try HostName("b.example.com")]).deletions.isEmpty)
    }

    @Test func aWildcardNeedsDNSAndTakesTurnsWithItsDomain() throws {
        var world = try World(hosts: ["*.example.com", "example.com"])
        let wildcard = try HostName("*.example.com")
        #expect(world.certificatePlan().faults[wildcard]?.contains("--dns-server") == true)
        try world.setACME { $0.dnsHook = "/hook" }
        #expect(world.certificatePlan().starts == [wildcard])
        #expect(world.certificatePlan(running: [wildcard]).starts.isEmpty)
    }

    @Test func namesThatLeadNowhereGoLast() throws {
        let world = try World(hosts: ["a", "b", "c", "d", "e"].map { $0 + ".example.com" })
        var failed = HostChecks()
        failed.fail(at: world.now)
        let plan = world.certificatePlan(after: 1, checks: [try HostName("a.example.com"): failed])
        #expect(plan.starts.map { $0.description.prefix(1) } == ["b", "c", "d", "e"])
    }

    @Test func ordersAreLimitedForTheWholeCluster() throws {
        var world = try World(hosts: ["a.example.com"])
        for number in 0..<CertificateLimits.ordersPerWindow { try world.attempt("h\(number).example.com", days: 90) }
        #expect(world.certificatePlan().starts.isEmpty && world.certificatePlan().faults.count == 1)
        #expect(world.certificatePlan(after: 3 * 3600).starts.count == 1)
    }

    @Test func aWildcardServesItsSubdomainsUnlessItFails() throws {
        let (host, wildcard) = (try HostName("a.example.com"), try HostName("*.example.com"))
        var world = try World(hosts: ["*.example.com", "a.example.com"])
        #expect(world.tables.certifiedHosts == [wildcard, host])
        try world.setACME { $0.dnsHook = "/hook" }
        #expect(world.tables.certifiedHosts == [wildcard])
        var failed = world
        try failed.attempt("*.example.com")
        #expect(failed.certificatePlan().starts == [host])
        try world.attempt("*.example.com", days: 90)
        #expect(world.certificatePlan().starts.isEmpty)
        #expect(world.tables.servedCertificate(of: host)?.host == "*.example.com")
        #expect(world.tables.servedCertificate(of: try HostName("b.a.example.com")) == nil)
    }

    @Test(arguments: [CertificateDrop.never, .ifUnneeded, .now])
    func aUserCanRenewACertificate(drop: CertificateDrop) throws {
        let (host, other) = (try HostName("a.example.com"), try HostName("b.example.com"))
        var world = try World(hosts: ["a.example.com"])
        try world.attempt("a.example.com", days: 90)
        let tables = world.tables
        #expect(throws: Failure.self) { try tables.renewal(of: other, drop: drop) }
        try world.apply([try tables.renewal(of: host, drop: drop)])
        #expect(world.certificatePlan().starts == [host])
        #expect((world.tables.servedCertificate(of: host) == nil) == (drop == .now))
    }

    @Test func onlyACertificateThatNoHostNeedsIsDroppedAtOnce() throws {
        let (host, gone) = (try HostName("a.example.com"), try HostName("gone.example.org"))
        var world = try World(hosts: ["*.example.com", "a.example.com"])
        try world.setACME { $0.dnsHook = "/hook" }
        for name in [host, gone] { try world.attempt(name.description, days: 90) }
        let early = world.tables
        #expect(throws: Failure.self) { try early.renewal(of: host, drop: .ifUnneeded) }
        try world.attempt("*.example.com", days: 90)
        for name in [host, gone] {
            let change = try world.tables.renewal(of: name, drop: .ifUnneeded)
            try world.apply([change])
            #expect(world.tables.certificate(of: name) == nil)
        }
    }

    @Test func theFirstFailedChecksAreNotReported() {
        var checks = HostChecks()
        checks.fail(at: .zero)
        checks.fail(at: .zero + .seconds(1))
        #expect(!checks.isConclusive(.zero + .seconds(1)))
        #expect(checks.isConclusive(.zero + CertificateLimits.newHostTime))
    }
}

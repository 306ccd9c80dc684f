import ACME
import ClusterModel
import ClusterState
import LinuxSystem
import Logging
import Orchestration
import Primitives

extension Manager {
    /// While this manager leads, orders and renews the certificates of the front door.
    func keepCertificates() async {
        let store = CertificateStore(replica: replica) { _ = try await self.proposeHere($0) }
        await CertificateKeeper(store: store, log: log).run()
    }
}

/// Reads and writes the stored state of ACME.
struct CertificateStore: Sendable {
    let replica: Replica
    let propose: @Sendable (Transaction) async throws -> Void

    /// The host's record, or a new one.
    func record(of host: HostName) -> HostCertificate {
        var random = SystemRandomNumberGenerator()
        return replica.look { $0.certificate(of: host) }
            ?? HostCertificate(id: CertificateID(using: &random), host: host.description)
    }

    /// Refused if the record has changed since it was read.
    func save(_ record: HostCertificate) async throws {
        let object = ClusterObject.certificate(record)
        try await write([record.meta.version == 0 ? .create(object) : .update(object, bySpec: false)])
    }

    /// Writes only if the fault is new.
    func note(_ fault: String, of host: HostName) async throws {
        var record = record(of: host)
        if record.fault == fault { return }
        (record.fault, record.statedCause) = (fault, nil)
        try await save(record)
    }

    func write(_ changes: [Change]) async throws {
        // Cancellation means that the term is over.
        try Task.checkCancellation()
        try await propose(Transaction(changes, time: Clock.wallTime))
    }
}

/// The shell of ``CertificatePlan``, for one term.
actor CertificateKeeper {
    private let store: CertificateStore
    private let log: Logger
    private let bell = Bell()
    /// Holds one ring while no attempt registers. An authority may refuse two registrations of a key at once.
    private let registration = Bell()
    private var running: Set<HostName> = []
    private var checks: [HostName: HostChecks] = [:]
    /// ``ACMESettings/digest`` of the settings for which ``checks`` hold.
    private var digest: UInt64?
    private var inquiries = RenewalInquiries()
    private var isInquiring = false

    init(store: CertificateStore, log: Logger) {
        self.store = store
        self.log = log
    }

    /// Runs until it is cancelled.
    func run() async {
        let observer = store.replica.observe { [bell] changes, _ in
            if changes.contains(where: CertificatePlan.isAffected) { bell.ring() }
        }
        var alarm: Task<Void, any Error>?
        defer {
            alarm?.cancel()
            store.replica.endObservation(observer)
        }
        registration.ring()
        bell.ring()
        await withDiscardingTaskGroup { group in
            for await _ in bell.rings where !Task.isCancelled {
                let (plan, cluster) = plan()
                guard let cluster, !cluster.isDrill else { continue }
                for host in plan.starts {
                    running.insert(host)
                    group.addTask { await self.attempt(host, cluster.frontDoor.acme) }
                }
                let asked = isInquiring ? [] : inquiries.begin(store.replica.tables, now: Clock.wallTime)
                if !asked.isEmpty {
                    isInquiring = true
                    group.addTask { await self.inquire(about: asked, cluster.frontDoor.acme) }
                }
                var delay = plan.nextLook.map { $0 - Clock.wallTime }
                do {
                    try await write(plan, cluster)
                } catch {
                    log.debug("certificates: not written yet: \(error)")
                    delay = CertificateLimits.writeRetry
                }
                alarm?.cancel()
                alarm = delay.map { [bell] delay in
                    Task {
                        try await Clock.sleep(for: delay)
                        bell.ring()
                    }
                }
            }
        }
    }

    private func plan() -> (CertificatePlan, Cluster?) {
        let tables = store.replica.tables
        let present = tables.cluster?.frontDoor.acme.digest
        if !checks.isEmpty {
            let hosts = Set(present == digest ? tables.certifiedHosts : [])
            checks = checks.filter { hosts.contains($0.key) }
        }
        if digest != present { inquiries = RenewalInquiries() }
        digest = present
        return (CertificatePlan(tables, running: running, checks: checks, now: Clock.wallTime), tables.cluster)
    }

    private func write(_ plan: CertificatePlan, _ cluster: Cluster) async throws {
        if plan.needsAccount {
            var cluster = cluster
            let key = (try? ACMEKey(bytes: cluster.frontDoor.acme.accountKey)) ?? ACMEKey()
            cluster.frontDoor.acme.accountKey = key.bytes
            cluster.frontDoor.acme.thumbprint = key.thumbprint
            try await store.write([.update(.cluster(cluster), bySpec: false)])
        }
        for deletion in plan.deletions { try await store.write([deletion]) }
        for host in plan.signings {
            let now = Clock.wallTime
            let chain = try IssuedChain.selfSigned(for: host, at: now)
            var record = store.record(of: host)
            record.orderDirectory = ""
            record.finishAttempt(pem: chain.pem, notBefore: chain.notBefore, notAfter: chain.notAfter, at: now)
            try await store.save(record)
        }
        for (host, fault) in plan.faults { try await store.note(fault, of: host) }
    }

    /// Asks for the hosts' renewal windows. A failure is no fault of a host, whose renewal then stays as planned.
    private nonisolated func inquire(about hosts: [HostName], _ settings: ACMESettings) async {
        do {
            try await ACMEClient.using(settings, proxy: CertificateAttempt.proxy(for: settings)) { client in
                try await client.readDirectory()
                for host in hosts where !Task.isCancelled {
                    let record = store.record(of: host)
                    do {
                        let information = try await client.renewalInformation(of: record.pem)
                        try await follow(information, for: host, record)
                    } catch {
                        log.info("certificate for \(host): no renewal window: \(error)")
                    }
                }
            }
        } catch {
            log.info("certificates: no renewal windows: \(error)")
        }
        await endInquiry()
    }

    private func follow(_ information: RenewalInformation?, for host: HostName, _ stored: HostCertificate) async throws
    {
        var record = stored
        if let information, !running.contains(host) {
            record.scheduleRenewal(in: information.window, share: Double.random(in: 0..<1), at: Clock.wallTime)
        }
        if record != stored {
            try await store.save(record)
            let reason = information?.explanation.map { ": see \($0)" } ?? ""
            log.info("certificate for \(host): the authority moves its renewal to \(record.renewAt.rfc3339)\(reason)")
        }
        inquiries.finish(host, renewAt: record.renewAt, retryAfter: information?.retryAfter, now: Clock.wallTime)
    }

    private func endInquiry() {
        isInquiring = false
        bell.ring()
    }

    private func attempt(_ host: HostName, _ settings: ACMESettings) async {
        defer {
            running.remove(host)
            bell.ring()
        }
        do {
            let (record, start) = (store.record(of: host), Clock.wallTime)
            var usesDNS = host.isWildcard || record.fallsBackToDNS(with: settings)
            let port = store.replica.look { $0.doorPorts[0] }
            if !usesDNS, !settings.skipsCheck, !record.isFinalizing(with: settings),
                let fault = await ChallengeProbe.fault(of: host, thumbprint: settings.thumbprint, port: port)
            {
                checks[host, default: HostChecks()].fail(at: Clock.wallTime)
                usesDNS = settings.updatesDNS && checks[host]?.failures ?? 0 >= CertificateLimits.checksBeforeDNS
                guard usesDNS else {
                    if checks[host]?.isConclusive(start) == true { try await store.note(fault, of: host) }
                    return
                }
            }
            checks[host] = nil
            try await CertificateAttempt(host: host, settings: settings, usesDNS: usesDNS, store: store, log: log)
                .run(registration: registration)
        } catch {
            log.debug("certificate for \(host): not written: \(error)")
            checks[host, default: HostChecks()].fail(at: Clock.wallTime)
        }
    }
}

import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import Orchestration

/// The service `web` has a login at a private name, and was stored by the last release.
@Suite struct SecureLoginTests {
    enum Edit: CaseIterable, Sendable { case nothing, scale, label, restart, digest, tag, variable, password, plain }

    private var world: World
    private let web: Service

    init() throws {
        var world = try World(format: StateFormat.lastRelease)
        web = try world.service {
            $0.labels = [HTTPRoute.label: "shop.internal", HTTPRoute.label(.auth): "users"]
            $0.deriveHTTPPorts()
        }
        self.world = world
    }

    private mutating func upgrade() throws {
        var raising = Transaction(time: world.now)
        raising.raisesFormatTo = StateFormat.current
        _ = try world.apply(raising)
    }

    /// - Returns: the update's warnings.
    private mutating func update(_ edit: Edit) throws -> [String] {
        let service = try world.stored(web)
        var spec = service.spec
        switch edit {
        case .nothing: break
        case .scale: spec.mode = .replicated(2)
        case .label: spec.labels[ServiceSpec.folderLabel] = "/srv"
        case .restart: spec.task.forceUpdate += 1
        case .digest: spec.task.container.image = "v1@sha256:1"
        case .tag: spec.task.container.image = "v1:next"
        case .variable: spec.task.container.environment = ["A=1"]
        case .password: spec.labels[HTTPRoute.label(.auth)] = "others"
        case .plain: spec.labels[HTTPRoute.label(.certificate)] = "none"
        }
        let warnings = world.tables.loginWarnings(updating: service, to: spec)
        if let updated = try ServiceUpdates.accepted(spec, for: service, in: world.tables, now: world.now) {
            try world.apply([.update(.service(updated), bySpec: true)])
        }
        return warnings
    }

    private var plan: CertificatePlan { CertificatePlan(world.tables, running: [], checks: [:], now: world.now) }

    @Test(arguments: Edit.allCases, [false, true])
    mutating func onlyAChangeAfterTheUpgradeSecuresTheLogin(edit: Edit, isUpgraded: Bool) throws {
        if isUpgraded { try upgrade() }
        let warnings = try update(edit)
        let isSecured = isUpgraded && [Edit.tag, .variable, .password].contains(edit)
        #expect(try world.stored(web).securesLogins == isSecured)
        #expect(warnings.count == (isSecured ? 1 : 0))
        #expect(plan.signings.map(\.description) == (isSecured ? ["shop.internal"] : []))
    }

    @Test mutating func theCertificateStaysAsLongAsTheLoginNeedsIt() throws {
        try upgrade()
        _ = try update(.variable)
        var record = HostCertificate(id: CertificateID(value: 1), host: "shop.internal")
        record.finishAttempt(pem: "pem", notBefore: world.now, notAfter: world.now + .seconds(999), at: world.now)
        try world.create(.certificate(record))
        let warnings = try update(.password)
        #expect(warnings.isEmpty && plan.signings.isEmpty && plan.deletions.isEmpty)
        _ = try update(.plain)
        #expect(plan.signings.isEmpty && plan.deletions.count == 1)
    }
}

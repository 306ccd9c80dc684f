import Access
import ClusterModel
import ClusterState
import DockerSchema
package import EngineCore
import EnginePorts
package import HTTPTypes
package import HummingbirdCore
import Orchestration
import Primitives

package enum SwarmRoute: SubjectRoute {
    case inspect, initialize, join, leave, update, unlockKey, unlock
    /// Extensions of Docker's API.
    case recover, backup, restore, tokens, restoreKit, kitProgress

    package init?(_ method: HTTPRequest.Method, _ path: [String]) {
        switch (method, path.dropFirst()) {
        case (.get, []): self = .inspect
        case (.post, ["init"]): self = .initialize
        case (.post, ["join"]): self = .join
        case (.post, ["leave"]): self = .leave
        case (.post, ["update"]): self = .update
        case (.get, ["unlockkey"]): self = .unlockKey
        case (.post, ["unlock"]): self = .unlock
        case (.post, ["recover"]): self = .recover
        case (.post, ["backup"]): self = .backup
        case (.post, ["restore"]): self = .restore
        case (.post, ["restore", "kit"]): self = .restoreKit
        case (.get, ["restore", "kit"]): self = .kitProgress
        case (.get, ["tokens"]): self = .tokens
        default: return nil
        }
    }

    package func answer(_ exchange: Exchange, by api: ClusterAPI) async throws -> Response {
        switch self {
        case .inspect: try await api.swarmInspect()
        case .initialize: try await api.swarmInit(exchange)
        case .join: try await api.swarmJoin(exchange)
        case .leave: try await api.swarmLeave(exchange)
        case .update: try await api.swarmUpdate(exchange)
        case .unlockKey: try await api.swarmUnlockKey(exchange)
        case .unlock: try await api.swarmUnlock(exchange)
        case .recover: try await api.swarmRecover(exchange)
        case .backup: try await api.swarmBackup(exchange)
        case .restore: try await api.swarmRestore(exchange)
        case .restoreKit: try await api.restoreFromKit(exchange)
        case .kitProgress:
            try Reply.json(try Docker.KitProgress(try await api.managerTables(), kit: exchange.query["file"]))
        case .tokens: try await api.expiringTokens(exchange)
        }
    }
}

extension ClusterAPI {
    fileprivate func swarmInspect() async throws -> Response {
        guard let stored = try await managerTables().cluster else {
            throw Failure(.unavailable, "the cluster's settings are not available yet; try again in a moment")
        }
        let tokens = caller.isAdministrator ? try await cluster.joinTokens(until: nil) : nil
        return try Reply.json(
            Docker.Swarm(
                stored, issuer: try cluster.issuer(of: stored),
                tokens: tokens.map { Docker.JoinTokens(Worker: $0.worker, Manager: $0.manager) }))
    }

    fileprivate func expiringTokens(_ exchange: Exchange) async throws -> Response {
        let text = exchange.query["expires"] ?? ""
        guard let validity = Duration(goNotation: text), validity >= .seconds(1) else {
            throw Failure(.invalidArgument, "expires: \"\(text)\" is not a duration of 1s or more, such as 24h")
        }
        _ = try await managerTables()
        let tokens = try await cluster.joinTokens(until: cluster.now() + validity)
        return try Reply.json(Docker.JoinTokens(Worker: tokens.worker, Manager: tokens.manager))
    }

    fileprivate func swarmInit(_ exchange: Exchange) async throws -> Response {
        let docker = try await exchange.body(Docker.SwarmInit.self).value
        if docker.ForceNewCluster == true {
            let plan = try await cluster.recover(
                RecoveryRequest(
                    listenAddress: docker.ListenAddr ?? "", advertiseAddress: docker.AdvertiseAddr ?? "",
                    dataPathAddress: docker.DataPathAddr ?? ""))
            return try Reply.json(plan.node.description)
        }
        guard await cluster.membership().state == .inactive else { throw DockerTexts.alreadyInSwarm }
        var request = InitRequest(
            listenAddress: docker.ListenAddr ?? "", advertiseAddress: docker.AdvertiseAddr ?? "",
            dataPathAddress: docker.DataPathAddr ?? "",
            dataPathPort: docker.DataPathPort == 0 ? nil : docker.DataPathPort,
            subnetPrefixLength: docker.SubnetSize == 0 ? nil : docker.SubnetSize,
            availability: try NodeAvailability(
                dockerName: docker.Availability, default: .active, field: "Availability"))
        if let port = request.dataPathPort, !(1024...49151).contains(port) {
            throw Failure(.invalidArgument, "DataPathPort: \(port) is not between 1024 and 49151")
        }
        for (index, text) in (docker.DefaultAddrPool ?? []).enumerated() {
            guard let pool = IPv4Network(text) else {
                throw Failure(.invalidArgument, "DefaultAddrPool[\(index)]: \"\(text)\" is not an IPv4 network")
            }
            if let other = request.addressPools.first(where: { $0.overlaps(pool) }) {
                throw Failure(.invalidArgument, "DefaultAddrPool[\(index)]: \(pool) overlaps \(other)")
            }
            request.addressPools.append(pool)
        }
        if let length = request.subnetPrefixLength {
            guard length <= 29, request.addressPools.allSatisfy({ $0.prefixLength <= length }) else {
                throw Failure(.invalidArgument, "SubnetSize: \(length) does not fit the pools, or is above 29")
            }
        }
        guard docker.Spec?.AddAddrPools == nil else {
            throw Failure(.invalidArgument, "Spec.AddAddrPools is only for updates: use DefaultAddrPool")
        }
        request.spec.protections = .all
        if let spec = docker.Spec { try request.spec.merge(spec) }
        request.locksManagers =
            docker.AutoLockManagers ?? false || docker.Spec?.EncryptionConfig?.AutoLockManagers ?? false
        return try Reply.json(try await cluster.initialize(request).description).warning(docker.Spec?.warnings ?? [])
    }

    fileprivate func swarmJoin(_ exchange: Exchange) async throws -> Response {
        let docker = try await exchange.body(Docker.SwarmJoin.self).value
        let isRenewal = docker.Renew ?? false
        try Self.checkJoin(docker, isRenewal, await cluster.membership())
        guard let token = docker.JoinToken, !token.isEmpty else {
            throw Failure(.invalidArgument, "JoinToken is missing")
        }
        try FrontDoor.checkEntryLabel(in: docker.NodeLabels ?? [:])
        try await cluster.join(
            JoinRequest(
                token: token, managers: docker.RemoteAddrs?.filter { !$0.isEmpty } ?? [],
                listenAddress: docker.ListenAddr ?? "", advertiseAddress: docker.AdvertiseAddr ?? "",
                dataPathAddress: docker.DataPathAddr ?? "",
                availability: try NodeAvailability(
                    dockerName: docker.Availability, default: .active, field: "Availability"),
                labels: docker.NodeLabels ?? [:], isRenewal: isRenewal))
        return Reply.empty()
    }

    private static func checkJoin(_ docker: Docker.SwarmJoin, _ isRenewal: Bool, _ membership: SwarmMembership) throws {
        guard isRenewal else {
            if membership.state == .inactive { return }
            throw membership.isExpired ? DockerTexts.expiredInSwarm : DockerTexts.alreadyInSwarm
        }
        if membership.state == .inactive { throw DockerTexts.notInSwarm }
        for (field, value) in [
            ("ListenAddr", docker.ListenAddr), ("AdvertiseAddr", docker.AdvertiseAddr),
            ("DataPathAddr", docker.DataPathAddr),
        ] where value?.isEmpty == false {
            throw Failure(.invalidArgument, "\(field): a node that returns keeps its addresses; omit this")
        }
        if docker.NodeLabels?.isEmpty == false {
            throw Failure(.invalidArgument, "NodeLabels: a node that returns keeps its labels; omit them")
        }
    }

    fileprivate func swarmLeave(_ exchange: Exchange) async throws -> Response {
        guard await cluster.membership().state != .inactive else { throw DockerTexts.notInSwarm }
        do {
            let warning = try await cluster.leave(force: exchange.query.flag("force"))
            return try warning.map { try Reply.json(Docker.LeaveAnswer(Warning: $0)) } ?? Reply.empty()
        } catch let failure as Failure where failure.code == .failedPrecondition {
            // Docker responds with 503 if a manager can leave only with `force`.
            throw Failure(.unavailable, failure.message)
        }
    }

    /// The header in which a client supplies the new unlock key. It then has the key before the managers are locked, so
    /// a lost response cannot lock it out.
    private static let lockHeader = HTTPField.Name("X-Swarm-Unlock-Key")

    fileprivate func swarmUnlockKey(_ exchange: Exchange) async throws -> Response {
        if let refusal = DockerTexts.refusal(of: await cluster.membership()) { throw refusal }
        if exchange.query.flag("fresh") {
            return try Reply.json(Docker.UnlockKey(UnlockKey: cluster.freshUnlockKey().description))
        }
        return try Reply.json(Docker.UnlockKey(UnlockKey: try await cluster.unlockKey() ?? ""))
    }

    fileprivate func swarmUnlock(_ exchange: Exchange) async throws -> Response {
        let body = try await exchange.body(Docker.UnlockKey.self).value
        try await cluster.unlock(key: body.UnlockKey)
        return Reply.empty()
    }

    fileprivate func swarmUpdate(_ exchange: Exchange) async throws -> Response {
        let body = try await exchange.body(Docker.SwarmSpec.self)
        let version = try exchange.query.version()
        let key = try Self.lockHeader.flatMap { exchange.request.headers[$0] }.map(UnlockKey.init(parsing:))
        try await write { tables in
            guard var stored = tables.cluster else { throw DockerTexts.notInSwarm }
            try Self.checkVersion(version, stored.meta, "the swarm")
            let before = stored.spec
            try stored.spec.merge(body.value)
            for text in body.value.AddAddrPools ?? [] {
                guard let pool = IPv4Network(text) else {
                    throw Failure(
                        .invalidArgument, "address pool \"\(text)\" is not an IPv4 network, such as 172.20.0.0/16")
                }
                try stored.add(pool: pool)
            }
            let lock = stored.unlockKey
            if let locks = body.value.EncryptionConfig?.AutoLockManagers, locks != (lock != nil) {
                stored.unlockKey = locks ? key ?? cluster.freshUnlockKey() : nil
            } else if lock != nil, exchange.query.flag("rotateManagerUnlockKey") {
                stored.unlockKey = key ?? cluster.freshUnlockKey()
            }
            let own = try Self.ownRoot(body.value.CAConfig)
            if stored.spec.forceRotate != before.forceRotate {
                stored.authority = try await cluster.rotatedAuthority(of: stored, own: own)
            } else if own != nil {
                throw Failure(
                    .invalidArgument, "CAConfig: to use your own root certificate, increase ForceRotate too")
            }
            return stored == tables.cluster ? [] : [.update(.cluster(stored), bySpec: true)]
        }
        if exchange.query.flag("rotateWorkerToken") { try await cluster.rotateToken(of: .worker) }
        if exchange.query.flag("rotateManagerToken") { try await cluster.rotateToken(of: .manager) }
        return Reply.empty().warning(body.value.warnings)
    }

    private static func ownRoot(_ config: Docker.CAConfig?) throws -> (certificate: String, key: String)? {
        if config?.ExternalCAs?.isEmpty == false {
            throw Failure(.unimplemented, "CAConfig.ExternalCAs: external CAs are not supported")
        }
        let (certificate, key) = (config?.SigningCACert ?? "", config?.SigningCAKey ?? "")
        if certificate.isEmpty && key.isEmpty { return nil }
        guard !certificate.isEmpty, !key.isEmpty else {
            throw Failure(.invalidArgument, "CAConfig: SigningCACert and SigningCAKey must be given together")
        }
        return (certificate, key)
    }
}

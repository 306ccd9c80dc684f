import ClusterModel
import DockerSchema
import Operations
import SSHKeys
import SourceSchema
import StackClient
import SwarmClient
import Synchronization

/// The requests of the page's settings, below `/setup`. Each does what one command does, with the form's fields in place
/// of that command's files and environment.
enum DashboardSetup: Hashable {
    case steps, kitCheck, kitPreview, receivers, registries, imageCheck
    case newSSHKey, kit(Kit), joinLine(JoinRole), follow(Source)
    case change(Change)

    /// The requests that answer only with messages.
    enum Change: Hashable {
        case backUp(isFirst: Bool), endKit
        case addReceiver(Docker.ReceiverSettings), testReceiver(String), removeReceiver(String)
        case logIn(Account), logOut(registry: String)
        case scheduleImageCheck(String)
        case allow(Exceptions), poll(stack: String), unfollow(stack: String)
    }

    struct Kit: Codable, Hashable {
        /// Nil asks for the file of the cluster's kit again.
        var repository: Docker.RepositoryCreate?
        /// The login's password.
        var password: String
    }

    struct Account: Codable, Hashable {
        var registry: String
        var username: String
        var password: String
    }

    struct Exceptions: Codable, Hashable {
        var name: String
        var hosts: [String]
        var ports: [String]
        var asItRuns: Bool
    }

    struct Source: Codable, Hashable {
        var settings: SourceSettings
        var exceptions: Exceptions
    }

    private struct Named: Codable { var name: String }

    /// - Parameter words: the path's words after the first.
    init?(_ method: String, _ words: [String], _ query: DashboardQuery, _ body: [UInt8]) {
        let path = words.joined(separator: "/")
        guard let request = method == "GET" ? Self.reading(path) : method == "POST" ? Self.posting(path, body) : nil
        else { return nil }
        self = request
    }

    private static func reading(_ path: String) -> DashboardSetup? {
        switch path {
        case "steps": .steps
        case "kit": .kitCheck
        case "kit/preview": .kitPreview
        case "receivers": .receivers
        case "registries": .registries
        case "images": .imageCheck
        default: nil
        }
    }

    private static func posting(_ path: String, _ body: [UInt8]) -> DashboardSetup? {
        func read<Wish: Decodable>(_ type: Wish.Type) -> Wish? { try? DockerJSON.decode(type, from: body) }
        let name = read(Named.self)?.name
        return switch path {
        case "key": .newSSHKey
        case "kit": read(Kit.self).map { .kit($0) }
        case "kit/first": .change(.backUp(isFirst: true))
        case "kit/backup": .change(.backUp(isFirst: false))
        case "kit/disable": .change(.endKit)
        case "join": name.flatMap { JoinRole(rawValue: $0) }.map { .joinLine($0) }
        case "receivers": read(Docker.ReceiverSettings.self).map { .change(.addReceiver($0)) }
        case "receivers/test": name.map { .change(.testReceiver($0)) }
        case "receivers/remove": name.map { .change(.removeReceiver($0)) }
        case "registries": read(Account.self).map { .change(.logIn($0)) }
        case "registries/remove": name.map { .change(.logOut(registry: $0)) }
        case "images": name.map { .change(.scheduleImageCheck($0)) }
        case "allow": read(Exceptions.self).map { .change(.allow($0)) }
        case "git": read(Source.self).map { .follow($0) }
        case "git/sync": name.map { .change(.poll(stack: $0)) }
        case "git/unfollow": name.map { .change(.unfollow(stack: $0)) }
        default: nil
        }
    }

    func answer(at seat: DashboardSeat) async throws -> DashboardAnswer {
        let messages = Mutex<[OutputMessage]>([])
        var engine = seat.engine
        engine.output = CommandOutput.messages { message in messages.withLock { $0.append(message) } }
        var result = DashboardSetupResult()
        switch self {
        case .steps: return try .json(try await engine.firstSteps())
        case .kitCheck:
            guard let repository = try await engine.kitRepository() else { return try .json(DashboardKit()) }
            return try .json(DashboardKit(try await KitCoverage.check(nil, engine), in: repository))
        case .kitPreview: return try .json(DashboardKit(try await KitCoverage.measured(engine), in: nil))
        case .receivers: return try .json(try await engine.receiverRows())
        case .registries: return try .json(try await engine.registryRows())
        case .imageCheck: return try .json(try await engine.imageCheck(ofStack: nil, asks: false))
        case .newSSHKey:
            let key = SSHKeyPair(comment: "swarm-backups")
            (result.text, result.publicKey) = (key.privateText, key.publicLine)
        case .kit(let wish):
            try await seat.recheck(wish.password)
            result.text = try await engine.kitText(creatingIn: wish.repository)
        case .joinLine(let role): result.text = try await engine.joinLine(role, validity: "24h")
        case .follow(let source):
            // The first poll follows at once, and its commit needs the exceptions.
            try await Change.allow(source.exceptions).perform(engine)
            result.publicKey = try await engine.follow(source.settings, asStack: source.exceptions.name).DeployKey
        case .change(let change): try await change.perform(engine)
        }
        result.messages = messages.withLock { $0 }
        return try .json(result)
    }
}

extension DashboardSetup.Change {
    fileprivate func perform(_ engine: EngineClient) async throws {
        switch self {
        case .backUp(let isFirst):
            // The nodes would cancel their backups when the browser stops waiting.
            try await Task { try await KitCoverage.backUpAll(engine, isFirst: isFirst) }.value
        case .endKit: try await engine.endKit()
        case .addReceiver(let settings): try await engine.addReceiver(settings)
        case .testReceiver(let name): try await engine.testReceiver(name)
        case .removeReceiver(let name): try await engine.removeReceivers([name])
        case .logIn(let account):
            try await engine.logIn(to: account.registry, as: account.username, password: account.password)
        case .logOut(let registry): try await engine.logOut(of: registry)
        case .scheduleImageCheck(let interval): try await engine.scheduleImageCheck(interval)
        case .allow(let wish):
            if wish.hosts.isEmpty, wish.ports.isEmpty, !wish.asItRuns { return }
            try await StackExceptions.allow(
                hosts: wish.hosts, ports: wish.ports, asItRuns: wish.asItRuns, toStack: wish.name, engine)
        case .poll(let name): try await engine.send("POST", ["stacks", name, "source", "sync"])
        case .unfollow(let name): try await engine.send("DELETE", ["stacks", name, "source"])
        }
    }
}

struct DashboardSetupResult: Codable, Hashable {
    var messages: [OutputMessage] = []
    /// A kit's file, a private key, or the command for a new node.
    var text: String?
    /// A line of `authorized_keys`.
    var publicKey: String?
}

/// The first steps that an administrator has taken.
struct DashboardSteps: Codable, Hashable {
    var hasDomain: Bool
    var hasKit: Bool
    var hasReceiver: Bool
}

/// The table of `kit check`, or without a repository that of `kit create --dry-run`.
struct DashboardKit: Codable, Hashable {
    var repository: String?
    var rows: [[String: String]] = []
    var problems: [String] = []
    var warnings: [String] = []

    init() {}

    init(_ coverage: Docker.Coverage, in repository: String?) {
        self.repository = repository
        rows = KitCoverage.rows(of: coverage, withSizes: repository == nil)
        (problems, warnings) = (coverage.Problems, coverage.Warnings)
    }
}

extension EngineClient {
    fileprivate func kitRepository() async throws -> String? {
        try await BackupRepositories.all(self).first { $0.IsOfKit == true }?.Name
    }

    fileprivate func firstSteps() async throws -> DashboardSteps {
        let services = try await get(["services"], as: [Docker.Service].self).compactMap(\.Spec.Name)
        return DashboardSteps(
            hasDomain: try await !addresses(ofServices: Set(services)).isEmpty,
            hasKit: try await kitRepository() != nil, hasReceiver: try await !receiverRows().isEmpty)
    }

    /// Begins the backups before the browser has the file. If that gets lost, the cluster gives the same one again.
    ///
    /// - Parameter repository: nil for the kit that the cluster has.
    fileprivate func kitText(creatingIn repository: Docker.RepositoryCreate?) async throws -> String {
        if let repository, StorageBackend(location: repository.Location) == .sftp,
            [repository.SSHKey, repository.KnownHosts].contains(where: { $0?.isEmpty != false })
        {
            throw CommandFailure(
                "SFTP needs a generated key and the server's host keys: the dashboard uses none of root's")
        }
        let own = repository == nil ? try await kitRepository() : nil
        guard let request = repository ?? own.map({ Docker.RepositoryCreate(Location: $0) }) else {
            throw CommandFailure("the cluster has no recovery kit: create one first")
        }
        let kit = try await draftKit(Docker.KitDraft(Repository: request))
        if let name = kit.rootLogins.first {
            throw CommandFailure(
                "this kit would hold the SSH key with which the manager's root logs in to \(name). Change the credentials "
                    + "to give it a key of its own, or run `swarmctl kit create` on a manager")
        }
        kit.warnOfLogins(to: output)
        if repository != nil { try await begin(kit) }
        return try kit.text()
    }
}

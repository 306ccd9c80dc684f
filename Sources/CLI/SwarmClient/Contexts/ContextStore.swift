// swift-format-ignore-file: AlwaysUseLowerCamelCase

import Crypto
import DockerSchema
import FoundationEssentials
import LinuxSystem
import Primitives

/// A named daemon, in the format of Docker's `meta.json`.
package struct StoredContext: Codable, Hashable {
    package struct Details: Codable, Hashable {
        package var Description: String?
    }

    struct Endpoint: Codable, Hashable {
        var Host: String?
        var SkipTLSVerify: Bool?
    }

    package var Name: String
    package var Metadata: Details?
    var Endpoints: [String: Endpoint]?

    /// This machine's daemon. It is never stored.
    package static let local = StoredContext("default", host: EngineClient.defaultAddress, description: "This machine")

    package init(_ name: String, host: String, description: String?, skipsVerification: Bool = false) {
        Name = name
        Metadata = Details(Description: description)
        Endpoints = ["docker": Endpoint(Host: host, SkipTLSVerify: skipsVerification)]
    }

    package var host: String { Endpoints?["docker"]?.Host ?? "" }
    package var skipsVerification: Bool { Endpoints?["docker"]?.SkipTLSVerify ?? false }

    /// Docker's rule, without which its client could not use the context.
    package static func isValid(name: String) -> Bool {
        func isPlain(_ letter: Character) -> Bool { letter.isASCII && (letter.isLetter || letter.isNumber) }
        return name.count > 1 && name.prefix(1).allSatisfy(isPlain)
            && name.allSatisfy { isPlain($0) || "_.+-".contains($0) }
    }
}

/// Docker's store of contexts, and swarmctl's own choice among them.
///
///     contexts/meta/SHA256(NAME)/meta.json
///     contexts/meta/SHA256(NAME)/swarmctl.json   ``ContextManagers``, which other clients remove with the context
///     contexts/tls/SHA256(NAME)/docker/{ca,cert,key}.pem
///     swarmctl-context                      the name that `swarmctl context use` chose
///     swarmctl-logins/NODE                  the SSH destination of a node, by its ID
///     swarmctl-paths/LOGIN                  exists if swarmctl is not in the PATH of that SSH login
///     swarmctl-backup.key                   the key of the backups that `swarmctl upgrade` makes
package struct ContextStore {
    /// Nil if neither DOCKER_CONFIG nor HOME is set; the store is then empty.
    private let folder: String?

    package init(environment: [String: String]) {
        let given = environment["DOCKER_CONFIG"].flatMap { $0.isEmpty ? nil : $0 }
        folder = given ?? environment["HOME"].flatMap { $0.isEmpty ? nil : $0 + "/.docker" }
    }

    package func path(_ name: String) throws -> String {
        guard let folder else { throw CommandFailure("contexts need a folder: neither DOCKER_CONFIG nor HOME is set") }
        return folder + "/" + name
    }

    package func folders(of name: String) throws -> (meta: String, tls: String) {
        let digest = Hexadecimal.text(of: SHA256.hash(data: Array(name.utf8)))
        return (try path("contexts/meta/" + digest), try path("contexts/tls/" + digest))
    }

    /// Returns nil for a missing file.
    private func bytes(_ path: String) throws -> [UInt8]? {
        // A home folder that this user cannot enter, as after `su`, has no contexts.
        guard File.exists(path) else { return nil }
        do { return try InputFile.bytes(path, limit: ClientLimits.dockerConfigBytes) } catch {
            throw CommandFailure("cannot read \(path): \(error)")
        }
    }

    private func write(_ bytes: [UInt8], to path: String, mode: UInt32 = 0o600) throws {
        do throws(Errno) {
            if let slash = path.lastIndex(of: "/") { try File.createFolders(String(path[..<slash]), mode: 0o700) }
            try File.replace(path, with: bytes, mode: mode)
        } catch { throw CommandFailure("cannot write \(path): \(error)") }
    }

    private func context(in folder: String) throws -> StoredContext? {
        let file = folder + "/meta.json"
        guard let bytes = try bytes(file) else { return nil }
        do { return try DockerJSON.decode(StoredContext.self, from: bytes) } catch {
            throw CommandFailure("cannot read \(file): it is not a context")
        }
    }

    package func find(_ name: String) throws -> StoredContext? {
        name == StoredContext.local.Name ? .local : try context(in: try folders(of: name).meta)
    }

    package func context(_ name: String) throws -> StoredContext {
        guard let context = try find(name) else { throw ContextStore.missing(name) }
        return context
    }

    package static func missing(_ name: String) -> CommandFailure {
        CommandFailure("context \"\(name)\" not found: `swarmctl context ls` lists the contexts")
    }

    package static func invalid(_ name: String) -> CommandFailure {
        CommandFailure(
            "\"\(name)\" is not a name for a context: use two or more letters, digits and _.+-, beginning with a letter "
                + "or digit")
    }

    /// Sorted by name. An unreadable context is left out with a warning.
    package func all() throws -> [StoredContext] {
        guard let parent = try? path("contexts/meta"), File.exists(parent) else { return [.local] }
        let names: [String]
        do { names = try File.names(in: parent) } catch { throw CommandFailure("cannot read \(parent): \(error)") }
        var contexts = [StoredContext.local]
        for name in names {
            do {
                if let context = try context(in: parent + "/" + name) { contexts.append(context) }
            } catch { Console.error("WARNING: \(error)") }
        }
        return contexts.sorted { $0.Name < $1.Name }
    }

    /// The paths of the context's TLS files, by their names.
    package func tlsFiles(of context: StoredContext) throws -> [String: String] {
        guard context != .local else { return [:] }
        let folder = try folders(of: context.Name).tls
        let paths = ["ca.pem", "cert.pem", "key.pem"].map { ($0, "\(folder)/docker/\($0)") }
        return Dictionary(uniqueKeysWithValues: paths.filter { File.exists($0.1) })
    }

    /// Returns nil for a context without TLS.
    package func certificates(of context: StoredContext) throws -> ClientCertificates? {
        let files = try tlsFiles(of: context)
        guard !files.isEmpty || context.skipsVerification else { return nil }
        return ClientCertificates(
            authority: files["ca.pem"], certificate: files["cert.pem"], key: files["key.pem"],
            skipsVerification: context.skipsVerification)
    }

    /// Stores the context with copies of the TLS files.
    package func add(_ context: StoredContext, _ certificates: ClientCertificates) throws {
        try prepare(context.Name)
        let tls = try folders(of: context.Name).tls
        let sources = [
            ("ca.pem", certificates.authority), ("cert.pem", certificates.certificate), ("key.pem", certificates.key),
        ]
        for case (let name, let source?) in sources {
            guard let content = try bytes(source) else { throw CommandFailure("cannot read \(source): it is missing") }
            try write(content, to: "\(tls)/docker/\(name)")
        }
        try complete(context)
    }

    /// Checks that a context of this name can be created.
    package func prepare(_ name: String) throws {
        guard StoredContext.isValid(name: name) else { throw ContextStore.invalid(name) }
        guard try find(name) == nil else { throw CommandFailure("context \"\(name)\" already exists") }
        // Files of an interrupted command must not become this context's.
        try removeTree(try folders(of: name).tls)
    }

    /// Writes a TLS file of a prepared context, and returns its path.
    @discardableResult
    package func write(_ pem: String, as file: String, of name: String) throws -> String {
        let path = try folders(of: name).tls + "/docker/" + file
        try write(Array(pem.utf8), to: path)
        return path
    }

    /// The context exists from this write on, so it never lacks its files.
    package func complete(_ context: StoredContext) throws {
        try write(try DockerJSON.encode(context), to: try folders(of: context.Name).meta + "/meta.json", mode: 0o644)
    }

    package func remove(_ name: String) throws {
        let (meta, tls) = try folders(of: name)
        try removeTree(meta)
        try removeTree(tls)
    }

    private func removeTree(_ path: String) throws {
        do { try File.removeTree(path) } catch { throw CommandFailure("cannot remove \(path): \(error)") }
    }

    /// The name that `swarmctl context use` chose; nil for this machine.
    package func chosen() throws -> String? {
        guard let file = try? path("swarmctl-context"), let bytes = try bytes(file) else { return nil }
        let name = String(decoding: bytes, as: UTF8.self).trimmed
        return name.isEmpty ? nil : name
    }

    package func choose(_ name: String) throws {
        let file = try path("swarmctl-context")
        if name == StoredContext.local.Name {
            try removeTree(file)
        } else {
            try write(Array("\(name)\n".utf8), to: file)
        }
    }

    /// Returns nil for an ID that is not a plain name: it comes from a daemon.
    private func loginFile(ofNode id: String) -> String? {
        StoredContext.isValid(name: id) ? try? path("swarmctl-logins/" + id) : nil
    }

    /// The login by which this user last reached a node.
    package func login(ofNode id: String) -> SSHDestination? {
        guard let file = loginFile(ofNode: id), let bytes = try? bytes(file) else { return nil }
        return try? SSHDestination(machine: String(decoding: bytes, as: UTF8.self).withoutOuterNewlines)
    }

    /// Only warns of a failure: `upgrade --machine` can name the login again.
    package func remember(_ login: SSHDestination, ofNode id: String) {
        guard let file = loginFile(ofNode: id), self.login(ofNode: id) != login else { return }
        do { try write(Array("\(login.name)\n".utf8), to: file) } catch { Console.error("WARNING: \(error)") }
    }

    func needsPath(_ login: SSHDestination) -> Bool {
        (try? path("swarmctl-paths/" + login.name)).map { File.exists($0) } ?? false
    }

    /// Ignores a failure, which costs later commands a second login.
    package func rememberNeedOfPath(_ login: SSHDestination) {
        if !needsPath(login) { try? write([], to: try path("swarmctl-paths/" + login.name)) }
    }

    private func managersFile(of name: String) throws -> String { try folders(of: name).meta + "/swarmctl.json" }

    /// Returns nil also for a damaged file, or one of another version: the context's own host tells the managers again.
    func managers(of name: String, at address: String) -> ContextManagers? {
        guard let bytes = try? bytes(try managersFile(of: name)),
            let known = try? JSONDecoder().decode(ContextManagers.self, from: Data(bytes))
        else { return nil }
        return known.version == ContextManagers.currentVersion && known.address == address ? known : nil
    }

    /// Ignores a failure, because the store may be read-only, as the secret of a CI system is.
    package func remember(_ managers: ContextManagers?, of name: String) {
        guard let file = try? managersFile(of: name) else { return }
        if let managers {
            // This creates no folder: the context may have been removed meanwhile.
            try? File.replace(file, with: Array(try JSONEncoder().encode(managers)), mode: 0o644)
        } else {
            try? removeTree(file)
        }
    }

    /// The name that `docker context use` chose. It never selects swarmctl's daemon.
    package var chosenByDocker: String? {
        struct Configuration: Decodable { var currentContext: String? }
        guard let bytes = try? bytes(try path("config.json")) else { return nil }
        return try? DockerJSON.decode(Configuration.self, from: bytes).currentContext
    }
}

import ClusterModel
import DockerSchema
import FoundationEssentials
import Primitives
import SwarmClient

/// The registry account that a user has chosen, and where it goes.
package struct RegistryChoice: Sendable {
    /// Nil for the accounts of `docker login`.
    private let username: String?
    /// The registries that get the named account; empty for all.
    private let registries: [String]
    let isSentToNodes: Bool

    package init(username: String? = nil, registries: [String] = [], isSentToNodes: Bool = false) {
        (self.username, self.registries, self.isSentToNodes) = (username, registries, isSentToNodes)
    }

    /// Nil if the image gets the account of `docker login`.
    func username(for image: String) -> String? {
        registries.isEmpty || registries.contains { RegistryLogin.isServer($0, ofImage: image) } ? username : nil
    }

    package func account(for image: String, environment: [String: String]) throws -> RegistryAccount? {
        guard let username = username(for: image) else {
            return try RegistryAccount.find(for: image, environment: environment)
        }
        guard let password = environment["SWARM_REGISTRY_PASSWORD"] else {
            throw CommandFailure("--username: set the password in the environment variable SWARM_REGISTRY_PASSWORD")
        }
        return RegistryAccount(username: username, password: password)
    }

    /// The header for a request about the image; empty where no account of its registry is known.
    package func ownHeaders(for image: String) throws -> [(String, String)] {
        let environment = ProcessInfo.processInfo.environment
        guard let account = try account(for: image, environment: environment) else { return [] }
        return [try account.header()]
    }

    /// The header for the write of a service, whose nodes get the account.
    ///
    /// - Throws: ``CommandFailure`` when an account is asked for and none is known.
    package func headers(for image: String) throws -> [(String, String)] {
        guard isSentToNodes else { return [] }
        let headers = try ownHeaders(for: image)
        guard !headers.isEmpty || !registries.isEmpty else {
            let registry = RegistryAccount.registry(of: image)
            throw CommandFailure(
                "--with-registry-auth: you have no account at \(registry): use --username and "
                    + "SWARM_REGISTRY_PASSWORD, or run `docker login \(registry)` first")
        }
        return headers
    }
}

/// The credentials for a registry.
package struct RegistryAccount: Hashable {
    package var username: String
    package var password: String

    package init(username: String, password: String) { (self.username, self.password) = (username, password) }

    /// The user name that marks the password as an identity token.
    static let tokenUser = "<token>"

    /// The credentials in the API's format.
    private var fields: [String: String] {
        username == RegistryAccount.tokenUser
            ? ["identitytoken": password] : ["username": username, "password": password]
    }

    package func header() throws -> (String, String) {
        ("X-Registry-Auth", DockerJSON.base64(try DockerJSON.encode(fields)))
    }

    package static func registry(of image: String) -> String { RegistryLogin.registry(ofImage: image) }

    /// Whether the image name includes a registry, as in `registry.example.com/web:1` or `localhost:5000/web:1`.
    package static func namesRegistry(_ image: String) -> Bool {
        image.hasPrefix("docker.io/") || RegistryAccount.registry(of: image) != "docker.io"
    }

    /// Returns the header with all accounts that `docker login` stored, because only the Dockerfile determines which
    /// ones a build needs.
    ///
    /// - Parameter given: explicitly given accounts, by registry.
    static func headersForBuilds(
        _ given: [String: RegistryAccount] = [:], environment: [String: String] = ProcessInfo.processInfo.environment
    ) throws -> [(String, String)] {
        let known = (try? KnownAccounts(environment: environment))?.all() ?? [:]
        let accounts = known.merging(given) { $1 }.mapValues(\.fields)
        return accounts.isEmpty ? [] : [("X-Registry-Config", DockerJSON.base64(try DockerJSON.encode(accounts)))]
    }

    /// Returns the account that `docker login` stored for the image's registry, or nil.
    ///
    /// - Throws: ``CommandFailure`` if `config.json` cannot be read or the credential helper fails.
    package static func find(for image: String, environment: [String: String]) throws -> RegistryAccount? {
        try KnownAccounts(environment: environment)?.account(at: registry(of: image))
    }
}

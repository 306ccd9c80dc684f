// swift-format-ignore-file: AlwaysUseLowerCamelCase

import ClusterModel
import DockerSchema
import SwarmClient

/// The accounts that Docker's client would use: first those in `DOCKER_AUTH_CONFIG`, then those that `docker login`
/// stored in the credential helpers named in `config.json`, or in the file itself.
struct KnownAccounts {
    private struct Entry: Decodable {
        var auth: String?
        var username: String?
        var password: String?
        var identitytoken: String?

        /// Nil if a credential helper stores the account.
        var account: RegistryAccount? {
            if let identitytoken, !identitytoken.isEmpty {
                return RegistryAccount(username: RegistryAccount.tokenUser, password: identitytoken)
            }
            if let username, let password, !username.isEmpty {
                return RegistryAccount(username: username, password: password)
            }
            guard let auth, let bytes = DockerJSON.bytes(base64: auth) else { return nil }
            let parts = String(decoding: bytes, as: UTF8.self)
                .split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
            return parts.count == 2 ? RegistryAccount(username: parts[0], password: parts[1]) : nil
        }
    }

    private struct Content: Decodable {
        var auths: [String: Entry]?
        /// The default credential helper, and the helpers for specific registries.
        var credsStore: String?
        var credHelpers: [String: String]?
    }

    private var content = Content()
    /// The accounts in `DOCKER_AUTH_CONFIG`, which has the format of `config.json`. CI systems use it.
    private var given: [String: Entry] = [:]
    /// The search path for credential helpers.
    private let path: String

    /// Warns once. The warning omits the value, which may contain a password.
    private static let unreadableVariable: Void = CommandOutput.standard.error(
        "WARNING: the variable DOCKER_AUTH_CONFIG is ignored: it is not {\"auths\": {…}}")

    /// Returns nil if neither `config.json` nor the variable exists.
    ///
    /// - Throws: ``CommandFailure`` if `config.json` is invalid.
    init?(environment: [String: String]) throws {
        path = environment["PATH"] ?? ""
        let variable = environment["DOCKER_AUTH_CONFIG"] ?? ""
        if !variable.isEmpty {
            if let content = try? DockerJSON.decode(Content.self, from: variable.utf8) {
                given = content.auths ?? [:]
            } else {
                _ = KnownAccounts.unreadableVariable
            }
        }
        let folder = environment["DOCKER_CONFIG"] ?? environment["HOME"].map { $0 + "/.docker" } ?? ""
        let file = folder + "/config.json"
        guard let data = try InputFile.bytesIfReadable(file, limit: ClientLimits.dockerConfigBytes) else {
            if given.isEmpty { return nil }
            return
        }
        do {
            content = try DockerJSON.decode(Content.self, from: data)
        } catch { throw CommandFailure("cannot read \(file): it is not Docker's configuration") }
    }

    /// - Parameter registry: as ``RegistryLogin`` names it.
    /// - Throws: ``CommandFailure`` if the credential helper that should have the account is missing or fails.
    func account(at registry: String) throws -> RegistryAccount? {
        if let account = KnownAccounts.value(of: registry, in: given)?.account { return account }
        let entry = KnownAccounts.value(of: registry, in: content.auths)
        let own = KnownAccounts.value(of: registry, in: content.credHelpers)
        guard let name = own ?? content.credsStore, !name.isEmpty else { return entry?.account }
        let helper = CredentialHelper(name: name, path: path)
        let server = registry == RegistryLogin.hub ? DockerConfigFile.hubKey : registry
        do {
            // The helper takes precedence: it renews tokens, while the file's may have expired.
            if let account = try helper.account(at: server) { return account }
        } catch {
            // Most images are public, so fail only if the configuration mentions this registry and the file has no
            // account to fall back on.
            if own != nil || entry != nil, entry?.account == nil { throw error }
        }
        return entry?.account
    }

    /// Returns all accounts by registry. Helper errors are ignored; a missing account causes an error when it is
    /// needed.
    func all() -> [String: RegistryAccount] {
        var servers = Array(given.keys) + (content.auths ?? [:]).keys + (content.credHelpers ?? [:]).keys
        if let name = content.credsStore, !name.isEmpty {
            servers += (try? CredentialHelper(name: name, path: path).servers()) ?? []
        }
        var accounts: [String: RegistryAccount] = [:]
        for registry in Set(servers.map { RegistryLogin.registry(ofServer: $0) }) {
            accounts[registry] = try? account(at: registry)
        }
        return accounts
    }

    /// Looks up the registry, also under URL keys that old clients wrote, such as `https://registry:5000/v1/`.
    static func value<Value>(of registry: String, in table: [String: Value]?) -> Value? {
        table?[registry]
            ?? table?.filter { RegistryLogin.registry(ofServer: $0.key) == registry }.min { $0.key < $1.key }?.value
    }
}

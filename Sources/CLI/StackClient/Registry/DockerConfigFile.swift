import ClusterModel
import DockerSchema
import FoundationEssentials
import LinuxSystem
import SwarmClient

/// The `config.json` of Docker's client, where `docker login` stores accounts. Its other content is preserved.
package struct DockerConfigFile {
    /// The key of Docker Hub in the file.
    package static let hubKey = "https://index.docker.io/v1/"

    package let path: String
    private var content: [String: JSONValue] = [:]

    /// - Throws: ``CommandFailure`` if the location is unknown or the file is not a JSON object.
    package init(environment: [String: String]) throws {
        guard let folder = environment["DOCKER_CONFIG"] ?? environment["HOME"].map({ $0 + "/.docker" }) else {
            throw CommandFailure("cannot store the account: neither DOCKER_CONFIG nor HOME is set")
        }
        // The file may be a symbolic link, which must not be replaced.
        path = URL(fileURLWithPath: folder + "/config.json").resolvingSymlinksInPath().path
        guard let data = try InputFile.bytesIfReadable(path, limit: ClientLimits.dockerConfigBytes), !data.isEmpty
        else { return }
        guard case .object(let content) = try? DockerJSON.decode(JSONValue.self, from: data) else {
            throw CommandFailure("cannot read \(path): it is not Docker's configuration")
        }
        self.content = content
    }

    package mutating func keep(_ account: RegistryAccount, at registry: String) throws {
        try checkHelper(of: registry)
        var accounts = accounts
        let auth = DockerJSON.base64(Array("\(account.username):\(account.password)".utf8))
        accounts[key(of: registry)] = .object(["auth": .string(auth)])
        content["auths"] = .object(accounts)
    }

    /// - Returns: false if there was no account.
    package mutating func forget(_ registry: String) throws -> Bool {
        try checkHelper(of: registry)
        var accounts = accounts
        guard accounts.removeValue(forKey: key(of: registry)) != nil else { return false }
        content["auths"] = .object(accounts)
        return true
    }

    /// Writes the file readable only by its owner.
    package func save() throws {
        let text = try DockerJSON.encode(JSONValue.object(content), pretty: true)
        do throws(Errno) {
            if let slash = path.lastIndex(of: "/") { try File.createFolders(String(path[..<slash]), mode: 0o700) }
            try File.replace(path, with: text)
        } catch { throw CommandFailure("cannot write \(path): \(error)") }
    }

    private var accounts: [String: JSONValue] {
        if case .object(let accounts) = content["auths"] { accounts } else { [:] }
    }

    private func key(of registry: String) -> String {
        if registry == RegistryLogin.hub { return DockerConfigFile.hubKey }
        // Reuse an existing key, which may be a URL that an old client wrote, such as `https://registry:5000/v1/`.
        return accounts.keys.sorted().first { RegistryLogin.registry(ofServer: $0) == registry } ?? registry
    }

    /// Fails if a credential helper stores the account; only Docker's client changes those.
    private func checkHelper(of registry: String) throws {
        var helper: JSONValue?
        if case .object(let helpers) = content["credHelpers"] {
            helper = KnownAccounts.value(of: registry, in: helpers)
        }
        if helper == nil { helper = content["credsStore"] }
        guard case .string(let name) = helper, !name.isEmpty else { return }
        throw CommandFailure(
            "accounts in \(path) are stored by docker-credential-\(name): use `docker login` and `docker logout`"
        )
    }
}

import DockerSchema
import Glibc
import LinuxSystem
import Primitives

/// The directories for plugin discovery: sockets, and spec files with a plugin's address.
public struct PluginFolders: Hashable, Sendable {
    public var sockets: String
    public var files: [String]

    /// Docker's directories, so that existing plugins are found.
    public static let docker = PluginFolders(
        sockets: "/run/docker/plugins", files: ["/etc/docker/plugins", "/usr/lib/docker/plugins"])
}

/// Where a plugin listens.
struct PluginAddress: Hashable {
    /// The address as shown in messages: `unix:///run/docker/plugins/nas.sock`.
    var text: String
    /// The HTTP base URL, without a trailing slash.
    var url: String
    var certificates: PluginCertificates?

    var isSocket: Bool { text.hasPrefix("unix:") }

    /// - Throws: ``Failure`` for a malformed address, or a scheme other than unix, tcp, http and https.
    init(_ text: String, certificates: PluginCertificates? = nil) throws(Failure) {
        self.text = text
        self.certificates = certificates
        let trimmed = text.last == "/" ? String(text.dropLast()) : text
        let parts = trimmed.split(separator: ":", maxSplits: 1).map(String.init)
        guard parts.count == 2, parts[1].hasPrefix("//"), parts[1].count > 2 else {
            throw Failure(
                .invalidArgument, "\"\(text)\" is not an address such as unix:///run/nas.sock or tcp://10.0.0.1:8080")
        }
        switch parts[0] {
        case "unix": url = "http+unix://" + String(parts[1].dropFirst(2)).percentEncoded
        case "tcp": url = (certificates == nil ? "http:" : "https:") + parts[1]
        case "http", "https": url = trimmed
        default:
            throw Failure(.invalidArgument, "\"\(text)\": the scheme \(parts[0]) is not one of unix, tcp, http, https")
        }
    }
}

/// The `TLSConfig` of a plugin's file.
struct PluginCertificates: Hashable, Codable {
    var insecureSkipVerify: Bool?
    var caFile: String?
    var certFile: String?
    var keyFile: String?
}

extension PluginFolders {
    private struct Description: Codable {
        var name: String?
        var addr: String?
        var tlsConfig: PluginCertificates?
    }

    /// The names of all plugins, whatever they implement.
    var names: [String] {
        var found: Set<String> = []
        for (folder, endings) in [(sockets, [".sock"])] + files.map({ ($0, [".spec", ".json"]) }) {
            for entry in (try? File.names(in: folder)) ?? [] {
                if let ending = endings.first(where: { entry.hasSuffix($0) }) {
                    found.insert(String(entry.dropLast(ending.count)))
                } else if endings.contains(where: { File.exists("\(folder)/\(entry)/\(entry)\($0)") }) {
                    found.insert(entry)
                }
            }
        }
        return found.sorted()
    }

    /// - Throws: ``Failure`` `notFound` naming the paths searched, or the error in the plugin's file.
    func address(of name: String) throws(Failure) -> PluginAddress {
        if !name.isEmpty, !name.contains("/"), !name.hasPrefix(".") {
            for path in ["\(sockets)/\(name).sock", "\(sockets)/\(name)/\(name).sock"]
            where PluginFolders.isSocket(path) {
                return try PluginAddress("unix://\(path)")
            }
            for folder in files {
                for path in ["\(folder)/\(name)", "\(folder)/\(name)/\(name)"] {
                    if File.exists(path + ".spec") { return try read(path + ".spec", isJSON: false) }
                    if File.exists(path + ".json") { return try read(path + ".json", isJSON: true) }
                }
            }
        }
        throw Failure(
            .notFound,
            "there is no volume plugin \"\(name)\" on this node: neither \(sockets)/\(name).sock nor a file \(name).spec or "
                + "\(name).json in \(files.joined(separator: " or ")); start the plugin, or take another driver")
    }

    private func read(_ path: String, isJSON: Bool) throws(Failure) -> PluginAddress {
        let bytes: [UInt8]
        do {
            bytes = try File.read(path, maximumBytes: VolumeLimits.pluginFileBytes)
        } catch { throw Failure(.unavailable, "cannot read \(path): \(error)") }
        do throws(Failure) {
            guard isJSON else {
                let text = String(decoding: bytes, as: UTF8.self)
                return try PluginAddress(String(text.split(whereSeparator: \.isWhitespace).first ?? ""))
            }
            let description = try DockerJSON.decode(Description.self, from: bytes)
            return try PluginAddress(description.addr ?? "", certificates: description.tlsConfig)
        } catch { throw Failure(.failedPrecondition, "\(path): \(error.message)") }
    }

    private static func isSocket(_ path: String) -> Bool {
        var status = stat()
        return stat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFSOCK
    }
}

import DockerSchema
import EngineCore
import EnginePorts
import HTTPTypes
import HummingbirdCore
import Primitives

extension ContainerAPI {
    func containerCreate(_ exchange: Exchange) async throws -> Response {
        let body = try await exchange.body(Docker.ContainerCreate.self)
        try body.checkZeroBytes()
        var definition = body.value
        try definition.nameDefaultNetwork()
        definition.forget(whatIsNewFor: exchange.target)
        try definition.moveHardwareAddress()
        try definition.check()
        if exchange.target.namesVersion(fromMinor: 56), try body.reread(as: UmaskRequest.self).hostConfig?.umask != nil
        {
            throw Failure(
                .invalidArgument,
                "HostConfig.Umask is not supported: programs start with 0022, so call umask in the entrypoint")
        }
        let unsupported = try body.unsupported()
        // Reject unsupported mount options instead of warning: ignoring one would mount something other than what was
        // requested.
        if let option = unsupported.first(where: { $0.lowercased().hasPrefix("hostconfig.mounts") }) {
            throw Failure(.invalidArgument, "\(option) is not supported: mount it another way")
        }
        if let platform = exchange.query["platform"] {
            try await checkPlatform(platform, of: definition.config.Image ?? "")
        }
        let name = try exchange.query["name"].map { try Self.checkedName($0) } ?? ""
        let ignored = try body.warnings(besides: exchange.query.given("name", "platform"))
        let (id, warnings) = try await containers.create(ContainerRequest(name: name, definition: definition))
        return try Reply.json(
            Docker.ContainerCreated(Id: id, Warnings: ignored + warnings), status: .created)
    }

    /// Validates a container name, and strips the leading slash that clients may add.
    static func checkedName(_ text: String) throws(Failure) -> String {
        let name = text.hasPrefix("/") ? String(text.dropFirst()) : text
        let bytes = Array(name.utf8)
        let isValid =
            bytes.count > 1 && bytes.count <= EngineLimits.containerNameBytes && bytes[0].isLetterOrDigit
            && bytes.allSatisfy { $0.isLetterOrDigit || "_.-".utf8.contains($0) }
        guard isValid else {
            throw Failure(
                .invalidArgument,
                "Invalid container name (\(name)), only [a-zA-Z0-9][a-zA-Z0-9_.-] are allowed, from 2 to "
                    + "\(EngineLimits.containerNameBytes) characters")
        }
        return name
    }

    /// Throws `notFound` on a platform mismatch, which makes clients pull the image for the requested platform.
    private func checkPlatform(_ text: String, of image: String) async throws {
        let wanted = try APIImagePlatform(text)
        let record = try await images.inspect(image)
        let found = APIImagePlatform(architecture: record.architecture, os: record.os)
        guard found == wanted else {
            throw Failure(
                .notFound,
                "image with reference \(image) was found but its platform (\(found.os)/\(found.architecture)) does not "
                    + "match the specified platform (\(text))")
        }
    }
}

/// The umask of API 1.56. The list of unsupported fields would miss a umask of 0, because it skips empty values.
private struct UmaskRequest: Decodable {
    struct Settings: Decodable { var umask: Int64? }
    var hostConfig: Settings?
}

extension Docker.ContainerCreate {
    /// An empty network mode and `default` both mean `bridge`.
    fileprivate mutating func nameDefaultNetwork() throws(Failure) {
        var host = HostConfig ?? Docker.HostConfig()
        if ["", "default"].contains(host.NetworkMode ?? "") {
            host.NetworkMode = "bridge"
            if let endpoint = NetworkingConfig?.EndpointsConfig?.removeValue(forKey: "default") {
                NetworkingConfig?.EndpointsConfig?["bridge"] = endpoint
            }
        }
        HostConfig = host
    }

    /// Clears fields that are newer than the client's API version. Such clients may still send them, copied from an
    /// inspect response.
    fileprivate mutating func forget(whatIsNewFor client: RequestTarget) {
        // Clients before API 1.25 remove the container themselves, and fail if it is already gone.
        if client.isOlder(thanMinor: 25) { HostConfig?.AutoRemove = nil }
        guard client.isOlder(thanMinor: 44), var endpoints = NetworkingConfig?.EndpointsConfig else { return }
        for name in endpoints.keys.sorted() { endpoints[name]??.MacAddress = nil }
        NetworkingConfig?.EndpointsConfig = endpoints
    }

    /// Moves the container-wide MAC address, used before API 1.44, to the endpoint of the main network.
    fileprivate mutating func moveHardwareAddress() throws(Failure) {
        guard let address = config.MacAddress, !address.isEmpty, let mode = HostConfig?.NetworkMode else { return }
        guard !["host", "none"].contains(mode), !mode.hasPrefix("container:") else {
            throw Failure(.invalidArgument, "conflicting options: mac-address and the network mode")
        }
        var networking = NetworkingConfig ?? Docker.NetworkingConfig()
        var endpoints = networking.EndpointsConfig ?? [:]
        var endpoint = (endpoints[mode] ?? nil) ?? Docker.EndpointSettings()
        if let other = endpoint.MacAddress, !other.isEmpty, other != address {
            throw Failure(
                .invalidArgument,
                "the container-wide MAC address must match the endpoint-specific MAC address for the main network, or be "
                    + "left empty")
        }
        endpoint.MacAddress = address
        endpoints[mode] = endpoint
        networking.EndpointsConfig = endpoints
        NetworkingConfig = networking
        config.MacAddress = nil
    }
}

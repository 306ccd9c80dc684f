import ClusterModel
public import Primitives

/// A setting that lists a range from which Docker takes its networks, such as the proxies that a program trusts.
public struct ListedRanges: Hashable, Sendable {
    public static let dockerPool = IPv4Network("172.16.0.0/12") ?? .everything

    /// The service's name in the cluster.
    public var service: String
    /// `services.web.environment.TRUSTED_PROXIES`.
    public var path: String
    public var place: Place
    /// All ranges of the setting. No message shows them, because the value may be a secret.
    public var ranges: [IPv4Network]
}

/// Finds the settings that rely on Docker's addresses.
extension StackReader {
    private static let dockerGateway = "172.17.0.1"
    /// Larger secrets and configs are data rather than settings, and are not searched.
    private static let searchedPayloadBytes = 64 << 10

    /// Adds a hint for each setting with the machine's address under Docker.
    ///
    /// - Returns: the settings with Docker's ranges. The cluster's subnets decide whether they get a hint.
    mutating func findDockerAddresses(in services: [ServicePlan], _ section: Field?) -> [ListedRanges] {
        let subnets = networks.values.compactMap(\.spec?.subnet)
        let isDeclared = IPv4Address(Self.dockerGateway).map { own in subnets.contains { $0.contains(own) } } == true
        var listed: [ListedRanges] = []
        let fields: [String: Field] = Field.index(of: section)
        for service in services {
            guard let field = fields[service.key] else { continue }
            for (key, name, text) in settings(of: service) where text.contains("172.") {
                let path = "\(field.path).\(key)" + (name.map { "." + $0 } ?? "")
                let place = (field[key]?[name ?? ""] ?? field[key] ?? field).keyPlace
                let words = Self.addressWords(in: text)
                if !isDeclared, words.contains(Self.dockerGateway) {
                    let remedy =
                        switch key {
                        case "dns": "write the node's own address, because `dns` does not take host-gateway"
                        case "ports":
                            "let containers reach the service in a shared network, or write the node's own address"
                        default:
                            "to reach the node, write `extra_hosts: [\"host.docker.internal:host-gateway\"]`, and use that name"
                        }
                    diagnostics.warn(
                        "\(path) has the address \(Self.dockerGateway), which is the machine's only under Docker: \(remedy)",
                        at: place, cause: .hint)
                }
                let (ranges, pool) = (words.compactMap { IPv4Network($0) }, ListedRanges.dockerPool)
                // The ranges in labels are a proxy's rules for its visitors.
                if key != "labels",
                    ranges.contains(where: { pool.contains($0.address) && $0.prefixLength >= pool.prefixLength })
                {
                    listed.append(ListedRanges(service: service.spec.name, path: path, place: place, ranges: ranges))
                }
            }
        }
        return listed
    }

    private func settings(of service: ServicePlan) -> [(key: String, name: String?, text: String)] {
        let container = service.spec.task.container
        var found: [(key: String, name: String?, text: String)] = container.environment.map {
            ("environment", String($0.prefix { $0 != "=" }), $0)
        }
        let lists = [
            ("entrypoint", container.command), ("command", container.arguments), ("extra_hosts", container.hosts),
            ("healthcheck", container.healthcheck?.test ?? []), ("dns", container.dns.nameservers),
            ("ports", service.spec.ports.compactMap(\.hostAddress)),
        ]
        found += lists.map { ($0, nil, $1.joined(separator: " ")) }
        found += container.labels.sorted { $0.key < $1.key }.map { ("labels", $0.key, $0.value) }
        for (key, uses, payloads) in [("configs", service.configs, configs), ("secrets", service.secrets, secrets)] {
            for (name, payload) in payloads.sorted(by: { $0.key < $1.key })
            where uses.contains(where: { $0.name == payload.name }) {
                guard case .created(_, let data, _) = payload.source, data.count <= Self.searchedPayloadBytes else {
                    continue
                }
                let lines = String(decoding: data, as: UTF8.self).split(whereSeparator: \.isNewline)
                found.append((key, name, lines.filter { !$0.stripped.hasPrefix("#") }.joined(separator: " ")))
            }
        }
        return found
    }

    /// The runs of digits and dots, each with the prefix length that follows it, if any.
    private static func addressWords(in text: String) -> [String] {
        text.split { !$0.isNumber && $0 != "." && $0 != "/" }.flatMap { run in
            let parts = run.split(separator: "/", omittingEmptySubsequences: false)
            return zip(parts, parts.dropFirst() + [""]).map { part, next in
                UInt8(next).map { $0 <= 32 } == true ? "\(part)/\(next)" : String(part)
            }
        }
    }
}

import ClusterModel
import ContainerRuntime
import DockerSchema
import Primitives

/// The target of a `--link` on Docker's `bridge`, as described to the linking container in environment variables and
/// /etc/hosts.
struct ContainerLink: Hashable, Sendable {
    private struct Port: Comparable {
        var number: UInt16
        var transport: String

        /// - Parameter name: `80/tcp`.
        init?(_ name: String) {
            let parts = name.split(separator: "/")
            guard let first = parts.first, let number = UInt16(first) else { return nil }
            self.number = number
            transport = parts.count > 1 ? parts[1].lowercased() : "tcp"
        }

        static func < (a: Port, b: Port) -> Bool { (a.number, a.transport) < (b.number, b.transport) }
    }

    /// The alias as the user wrote it.
    var alias: String
    /// 64 hexadecimal digits.
    var id: String
    var name: String
    var hostname: String
    var address: IPv4Address

    var hostsLine: String {
        OwnHostLines.line(address, names: ([alias, hostname] + (alias == name ? [] : [name])).joined(separator: " "))
    }

    /// The link's environment variables, named as in Docker.
    ///
    /// - Parameters:
    ///   - parent: the name of the container that receives the variables.
    ///   - config: the configuration of the link's target.
    func variables(for parent: String, _ config: Docker.ContainerConfig) -> [String] {
        let prefix = alias.uppercased().replacing("-", with: "_")
        let ports = (config.ExposedPorts ?? [:]).keys.compactMap { Port($0) }.sorted()
        func place(_ port: Port) -> String { "\(port.transport)://\(address):\(port.number)" }
        var found = ports.first.map { ["\(prefix)_PORT=\(place($0))"] } ?? []
        for range in ContainerLink.ranges(ports) {
            guard let first = range.first, let last = range.last else { continue }
            let name = "\(prefix)_PORT_\(first.number)"
            let (start, end) = ("\(name)_\(first.transport.uppercased())", "\(name)_\(last.transport.uppercased())")
            found += ["\(start)_START=\(place(first))", "\(start)_PORT_START=\(first.number)"]
            found += ["\(end)_END=\(place(last))", "\(end)_PORT_END=\(last.number)"]
        }
        for port in ports {
            let name = "\(prefix)_PORT_\(port.number)_\(port.transport.uppercased())"
            found += ["\(name)=\(place(port))", "\(name)_ADDR=\(address)"]
            found += ["\(name)_PORT=\(port.number)", "\(name)_PROTO=\(port.transport)"]
        }
        found.append("\(prefix)_NAME=/\(parent)/\(alias)")
        let own = (config.Env ?? []).filter { text in
            text.contains("=") && !text.hasPrefix("HOME=") && !text.hasPrefix("PATH=")
        }
        return found + own.map { "\(prefix)_ENV_\($0)" }
    }

    /// Runs of three or more consecutive ports.
    private static func ranges(_ ports: [Port]) -> [[Port]] {
        var ranges: [[Port]] = []
        for port in ports {
            if let last = ranges.last?.last, Int(port.number) <= Int(last.number) + 1 {
                ranges[ranges.count - 1].append(port)
            } else {
                ranges.append([port])
            }
        }
        return ranges.filter { $0.count > 2 }
    }

    /// Returns /etc/hosts with the linked container's address updated.
    ///
    /// - Parameters:
    ///   - aliases: the linked container's aliases in the file, in lower case.
    ///   - hostname: its hostname. Together with the aliases, this identifies its lines.
    static func moved(_ text: String, _ aliases: Set<String>, _ hostname: String, to address: IPv4Address) -> String {
        text.split(separator: "\n", omittingEmptySubsequences: false).map { line in
            let parts = line.split(separator: "\t", maxSplits: 1)
            let names = parts.last?.split(separator: " ") ?? []
            guard parts.count == 2, names.count > 1, aliases.contains(names[0].lowercased()), names[1] == hostname
            else {
                return String(line)
            }
            return OwnHostLines.line(address, names: String(parts[1]))
        }.joined(separator: "\n")
    }
}

extension NetworkTable {
    /// The targets of a container's links on Docker's `bridge`. Other networks use DNS instead.
    ///
    /// - Parameter texts: as for ``links(_:mustExist:)``. Removed targets are skipped.
    /// - Throws: ``Failure`` if a target is not running.
    func bridgeLinks(of container: TaskID, _ texts: [String]) throws(Failure) -> [ContainerLink] {
        guard let member = members[container], bridgeEndpoint(of: member) != nil else { return [] }
        var found: [ContainerLink] = []
        for text in texts {
            let alias = text.split(separator: ":").last?.split(separator: "/").last.map(String.init) ?? ""
            let id = member.links[alias.lowercased()]
            guard let (other, linked) = members.first(where: { $0.value.shortID == id }) else { continue }
            guard let endpoint = bridgeEndpoint(of: linked) else {
                throw Failure(
                    .invalidArgument, "Cannot link to \(linked.name), as it does not belong to the default network")
            }
            guard running.contains(other), let address = endpoint.ipv4 else {
                throw Failure(
                    .conflict,
                    "Cannot link to a non running container: /\(linked.name) AS /\(member.name)/\(alias): start it first"
                )
            }
            found.append(
                ContainerLink(
                    alias: alias, id: linked.id, name: linked.name,
                    hostname: linked.shownHostname, address: address))
        }
        return found
    }

    /// The member's endpoint in Docker's `bridge`.
    func bridgeEndpoint(of member: NetworkMember) -> NetworkMember.Endpoint? {
        let bridge = NetworkDefinition.predefinedID(NetworkDefinition.bridgeName)
        return member.endpoints.first { $0.network == bridge }
    }
}

extension ContainerConfiguration {
    /// Adds link variables and hosts lines. The container's own variables take precedence.
    mutating func tell(_ variables: [String], hosts: [String]) {
        func name(_ variable: String) -> Substring { variable.prefix { $0 != "=" } }
        let own = Set(environment.map(name))
        environment = variables.filter { !own.contains(name($0)) } + environment
        hostsFile = hostsFile.map { $0 + hosts.map { $0 + "\n" }.joined() }
    }
}

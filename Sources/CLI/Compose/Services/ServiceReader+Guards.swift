import ClusterModel
import Primitives
import SettingParsers

/// `x-egress` and the `x-allow` of ports, which become container labels.
extension ServiceReader {
    mutating func readGuards() throws(ComposeError) {
        if let field = service["x-egress"] {
            let text = try field.guardList()
            do throws(Failure) {
                spec.task.container.labels[EgressRule.label] = try EgressRule(parsing: text).description
            } catch { throw field.error("is invalid: \(error.message)") }
            if spec.task.container.egress != nil, let mode = service.sidecarMode?.element.text {
                throw field.error("cannot be combined with network_mode \(mode): move it to that service")
            }
        }
        if let field = service["x-allow"] {
            stack.diagnostics.misspelt(field, advice: ": it belongs to an item of ports", cause: .hint)
        }
        var lists: [String: String] = [:]
        for item in try service["ports"]?.items() ?? [] {
            let stated = try allowedClients(item)
            // Only the node reaches its loopback addresses, and no list refuses it.
            for port in try PortNotation.ports(item)
            where stated != nil || !["127.0.0.1", "::1"].contains(port.hostAddress) {
                let (label, list) = (AllowedClients.label(of: port), stated ?? AllowedClients.everyone)
                guard lists.updateValue(list, forKey: label) ?? list == list else {
                    throw item.error("needs the same x-allow as the other port with the target \(port.targetPort)")
                }
                if let stated { spec.task.container.labels[label] = stated }
            }
        }
    }

    private mutating func allowedClients(_ port: Field) throws(ComposeError) -> String? {
        guard port.element.isMap else { return nil }
        guard let field = port["x-allow"] else {
            for other in try port.members()
            where other.key.hasPrefix("x-") && !KnownKeys.meanings(of: other.key, among: ["x-allow"]).isEmpty {
                stack.diagnostics.misspelt(other, advice: "; did you mean x-allow?", cause: .hint)
            }
            return nil
        }
        let text = try field.guardList()
        if text == AllowedClients.everyone { return text }
        do throws(Failure) {
            return try AddressBlock.list(text).map(\.description).joined(separator: ",")
        } catch { throw field.error("is invalid: \(error.message)") }
    }
}

extension Diagnostics {
    /// Names each `x-egress` that has no effect where it stands.
    mutating func ineffectiveEgress(in root: Field) {
        let services: [Field] = (try? root["services"]?.members()) ?? []
        var places: [Field] = (try? root["networks"]?.members()) ?? []
        // At the top it may be a template for the services.
        if services.allSatisfy({ $0["x-egress"] == nil }) { places.append(root) }
        for field in places.compactMap({ $0["x-egress"] }) {
            misspelt(field, advice: ": it belongs to each service", cause: .hint)
        }
        let closed = InternalServices(in: root.element, withKey: true)
        let opened = Set(closed.opened)
        for service in closed.services where !opened.contains(service.key) {
            guard let field = service["x-egress"], let rule = try? EgressRule(parsing: field.guardList()),
                rule.reach == .internet || !rule.destinations.isEmpty
            else { continue }
            warn(
                "\(field.path) does not open internal networks: add one that is not internal", at: field.keyPlace,
                cause: .hint)
        }
    }
}

extension Field {
    /// An empty value, as from an unset variable, is an error, because it must not open anything.
    fileprivate func guardList() throws(ComposeError) -> String {
        var words: [String] = []
        for item in try itemsOrSelf() { words.append(try item.nonEmptyText()) }
        return words.joined(separator: ",")
    }
}

/// The services that are only in internal networks and state no way out. A host name or a published port adds the
/// ingress network, which has one.
struct InternalServices {
    fileprivate let services: [Field]

    var keys: Set<String> { Set(services.map(\.key)) }

    /// Skips invalid settings, which the stack's reader refuses.
    ///
    /// - Parameter withKey: selects those with `x-egress` instead.
    init(in root: Element, withKey: Bool = false) {
        let file = Field(root: root)
        let networks: [Field] = (try? file["networks"]?.members()) ?? []
        let closed = Set(
            networks.filter {
                $0["internal"]?.element.text.flatMap { Scalars.bool($0) } == true
                    && $0["driver"]?.element.text != "macvlan"
            }.map(\.key))
        let all: [Field] = closed.isEmpty ? [] : (try? file["services"]?.members()) ?? []
        services = all.filter { service in
            let labels: [String: String] = (try? service["labels"]?.labels()) ?? [:]
            guard service.element.isMap, (service["x-egress"] != nil) == withKey, labels[EgressRule.label] == nil,
                service.written("network_mode") == nil
            else { return false }
            let field = service["networks"]
            let names: [String] = (try? field?.members().map(\.key)) ?? (try? field?.texts()) ?? []
            return closed.isSuperset(of: names.isEmpty ? [StackReader.defaultNetwork] : names)
        }
    }

    /// The keys of the services that have a way out.
    fileprivate var opened: [String] {
        services.filter { service in
            let items: [Field] = (try? service["ports"]?.items()) ?? []
            let ports: [PortConfig] = items.flatMap { (try? PortNotation.ports($0)) ?? [] }
            let labels: [String: String] = (try? service["deploy"]?["labels"]?.labels()) ?? [:]
            let hasRoute = service.written("x-http").map { $0.element.text != "false" } ?? false
            return hasRoute || labels.keys.contains(where: HTTPRoute.isLabel) || ports.contains { $0.mode == .ingress }
        }.map(\.key)
    }
}

extension Element {
    /// A map with one more entry, unless `value` is nil.
    func appending(_ key: String, _ value: Element?) -> Element {
        guard let value, case .map(let entries) = content else { return self }
        var result = self
        result.content = .map(entries + [Entry(key: key, keyPlace: value.place, value: value)])
        return result
    }
}

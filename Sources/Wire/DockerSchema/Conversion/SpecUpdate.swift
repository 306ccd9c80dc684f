public import ClusterModel
public import Primitives

/// The spec that an update asks for: what its client sent, and all fields of the current spec that the client does not
/// know. Such a client drops them when it reads a spec and sends it back.
///
/// A client removes a field that it knows by omitting it. Any client removes any field by sending it empty or `null`.
public struct SpecUpdate: Sendable {
    public private(set) var spec: Docker.ServiceSpec
    /// The paths of the fields that were kept, sorted.
    public private(set) var kept: [String] = []
    /// A warning for each item of a list that was changed, and kept a field of the item that it replaces.
    public private(set) var warnings: [String] = []
    /// The items for which several others are candidates, and the choice would decide where a kept field goes.
    private var ambiguous: [String] = []
    private let client: SpecClient

    /// - Throws: ``Failure`` with code `invalidArgument` for a network that does not exist, or if it is unclear which
    ///   item of a list a kept field belongs to.
    public init(
        _ body: RequestBody<Docker.ServiceSpec>, from client: SpecClient, current: ServiceSpec,
        resolving references: References
    ) throws(Failure) {
        spec = try body.value.withKeysOfLists(resolving: references)
        self.client = client
        do {
            let sent = Sent(value: try JSONValue(encoding: spec), raw: body.json)
            let merged = merge(sent, try JSONValue(encoding: Docker.ServiceSpec(current)), KnownField.service, at: "")
            if kept.isEmpty, ambiguous.isEmpty { return }
            spec = try DockerJSON.decode(Docker.ServiceSpec.self, from: try DockerJSON.encode(merged))
        } catch { throw Failure(.internal, "completing the spec of service \(current.name)", cause: error) }
        kept.sort()
        warnings.sort()
        if let item = ambiguous.min() {
            throw explain(
                Failure(.invalidArgument, "\(item): it is unclear which item this one replaces: change one at a time"))
        }
        // A limit of swap is relative to the limit of memory, and ends with it.
        let resources = body.value.TaskTemplate?.Resources
        if resources?.SwapBytes == nil, resources?.Limits?.MemoryBytes ?? 0 == 0 {
            spec.TaskTemplate?.Resources?.SwapBytes = nil
        }
    }

    /// Explains an error that the client cannot understand from what it sent.
    public func explain(_ failure: Failure) -> Failure {
        guard !kept.isEmpty, failure.code == .invalidArgument else { return failure }
        return Failure(
            failure.code,
            "\(failure.message) (the service keeps \(kept.joined(separator: ", ")), which this client does not know; "
                + "swarmctl changes them)")
    }

    /// A part of the request. Decoding makes the case of names uniform, but loses which fields are `null`.
    private struct Sent {
        var value: JSONValue?
        var raw: JSONValue?

        subscript(name: String) -> Sent {
            let lowercased = name.lowercased()
            return Sent(value: value?[name], raw: raw?.members.first { $0.key.lowercased() == lowercased }?.value)
        }
    }

    /// - Returns: the field's new value; nil if it is absent.
    private mutating func merge(_ sent: Sent, _ former: JSONValue, _ field: KnownField?, at path: String) -> JSONValue?
    {
        guard client.knows(field) else {
            if sent.value != nil || sent.raw != nil { return sent.value }
            kept.append(path)
            return former
        }
        switch field?.shape {
        case .value, nil: return sent.value
        case .setting(let members): return sent.value == nil ? nil : merge(sent, former, members: members, at: path)
        case .group(let members): return merge(sent, former, members: members, at: path)
        case .list(let members, let keys):
            guard let items = sent.value?.items else { return sent.value }
            let raws = sent.raw?.items ?? []
            let sent = items.indices.map { Sent(value: items[$0], raw: raws.indices.contains($0) ? raws[$0] : nil) }
            return merge(items: sent, former.items ?? [], members: members, keys: keys, at: path)
        }
    }

    /// Pairs each sent item with at most one former item, which it continues.
    private mutating func merge(
        items: [Sent], _ former: [JSONValue], members: [String: KnownField], keys: [[String]], at path: String
    ) -> JSONValue {
        var merged = items.map { $0.value ?? .null }
        var (open, unpaired) = (Set(items.indices), Set(former.indices))
        for key in keys {
            func values(_ item: JSONValue) -> [JSONValue?] { key.map { item[$0]?.isEmpty == false ? item[$0] : nil } }
            let candidates = Dictionary(grouping: unpaired.sorted()) { values(former[$0]) }
            for (value, indexes) in Dictionary(grouping: open.sorted(), by: { values(merged[$0]) }) {
                let others = candidates[value] ?? []
                let unknown = others.count { former[$0].members.keys.contains { !client.knows(members[$0]) } }
                let isUnclear = unknown > 0 && (indexes.count > 1 || unknown < others.count)
                for (index, other) in zip(indexes, others) {
                    let (place, before) = ("\(path)[\(index)]", kept.count)
                    merged[index] = merge(items[index], former[other], members: members, at: place) ?? merged[index]
                    open.remove(index)
                    unpaired.remove(other)
                    if key == keys[0] { continue }
                    warnings += kept[before...].map {
                        "\($0) is kept from the item that this one replaces, because this client does not know it; "
                            + "swarmctl changes it"
                    }
                    if isUnclear, items[index].value?.members.keys.allSatisfy({ client.knows(members[$0]) }) == true {
                        ambiguous.append(place)
                    }
                }
            }
        }
        return .array(merged)
    }

    private mutating func merge(
        _ sent: Sent, _ former: JSONValue, members: [String: KnownField], at path: String
    ) -> JSONValue? {
        var merged = sent.value?.members ?? [:]
        for (name, value) in former.members {
            merged[name] = merge(sent[name], value, members[name], at: path.isEmpty ? name : "\(path).\(name)")
        }
        return merged.isEmpty ? sent.value : .object(merged)
    }
}

extension Docker.ServiceSpec {
    /// Writes the members that identify the items of lists as the daemon's answers do.
    fileprivate func withKeysOfLists(resolving references: References) throws(Failure) -> Docker.ServiceSpec {
        var spec = self
        var networks = TaskTemplate?.Networks?.nonEmpty ?? Networks ?? []
        for index in networks.indices {
            guard let target = networks[index].Target?.nonEmpty else { continue }
            networks[index].Target = try references.network(target).description
        }
        spec.Networks = nil
        spec.TaskTemplate?.Networks = networks.nonEmpty
        spec.TaskTemplate?.ContainerSpec?.Mounts = TaskTemplate?.ContainerSpec?.Mounts?.map { mount in
            var mount = mount
            mount.mountType = mount.mountType?.nonEmpty ?? "volume"
            return mount
        }
        spec.EndpointSpec?.Ports = EndpointSpec?.Ports?.map { port in
            var port = port
            port.portProtocol = port.portProtocol?.nonEmpty?.lowercased() ?? PortProtocol.tcp.dockerName
            return port
        }
        return spec
    }
}

extension JSONValue {
    fileprivate var members: [String: JSONValue] { if case .object(let members) = self { members } else { [:] } }
    fileprivate var items: [JSONValue]? { if case .array(let items) = self { items } else { nil } }
}

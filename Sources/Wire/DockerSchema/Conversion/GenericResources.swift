import ClusterModel
import Primitives

extension Docker.GenericResource {
    /// nil for an empty list, as Docker writes it.
    static func all(_ resources: [ClusterModel.GenericResource]) -> [Self]? {
        resources.flatMap { resource in
            switch resource.amount {
            case .count(let count):
                [Self(DiscreteResourceSpec: Docker.DiscreteGenericResource(Kind: resource.kind, Value: count))]
            case .named(let names):
                names.map { Self(NamedResourceSpec: Docker.NamedGenericResource(Kind: resource.kind, Value: $0)) }
            }
        }.nonEmpty
    }

    /// - Returns: one entry per kind, sorted by kind.
    /// - Throws: ``Failure`` with code `invalidArgument`, naming the field.
    static func read(_ resources: [Self]?, field: String) throws(Failure) -> [ClusterModel.GenericResource] {
        var found: [String: ClusterModel.GenericResource.Amount] = [:]
        for (index, resource) in (resources ?? []).enumerated() {
            switch (resource.NamedResourceSpec, resource.DiscreteResourceSpec) {
            case (nil, let discrete?):
                let kind = discrete.Kind ?? ""
                guard found.updateValue(.count(discrete.Value ?? 0), forKey: kind) == nil else {
                    throw Failure(.invalidArgument, "\(field)[\(index)]: \"\(kind)\" is given twice")
                }
            case (let named?, nil):
                let kind = named.Kind ?? ""
                var names: [String] = []
                switch found[kind] {
                case .named(let earlier)?: names = earlier
                case .count?: throw Failure(.invalidArgument, "\(field)[\(index)]: \"\(kind)\" is given twice")
                case nil: break
                }
                found[kind] = .named(names + [named.Value ?? ""])
            default:
                throw Failure(
                    .invalidArgument, "\(field)[\(index)]: NamedResourceSpec or DiscreteResourceSpec is required")
            }
        }
        return found.sorted { $0.key < $1.key }.map { ClusterModel.GenericResource(kind: $0.key, amount: $0.value) }
    }
}

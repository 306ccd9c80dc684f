import ClusterModel
import SettingParsers

/// Appends a later list to an earlier one. An item replaces an earlier item for the same port, container path, file or
/// subnet.
enum MergedLists {
    static func merge(_ first: [Element], _ second: [Element], at path: [String]) -> [Element] {
        if path.first == "networks", path.dropFirst(2) == ["ipam", "config"] { return subnets(first, second) }
        switch Merging.setting(path) {
        case ["ports"]: return ports(first, second)
        case ["volumes"], ["devices"]: return replacing(first, second) { [target(of: $0)] }
        case ["tmpfs"]: return replacing(first, second) { [normalized(($0.text ?? "").prefix { $0 != ":" })] }
        case let setting? where setting.first == "blkio_config":
            return replacing(first, second) { [Field(root: $0)["path"]?.element.text ?? ""] }
        case ["secrets"]: return replacing(first, second) { payload($0, folder: "/run/secrets/") }
        case ["configs"]: return replacing(first, second) { payload($0, folder: "/") }
        // This list is a command, which is replaced as a whole.
        case ["x-pre-deploy"]: return second
        case ["env_file"], ["label_file"]:
            return replacing(first, second) { [$0.text ?? Field(root: $0)["path"]?.element.text ?? ""] }
        default:
            func said(_ item: Element) -> String { item.text ?? item.yaml }
            let known = Set(first.map(said))
            return first + second.filter { !known.contains(said($0)) }
        }
    }

    /// - Parameter names: returns an item's identities. An item replaces the earlier items with which it shares one.
    private static func replacing(
        _ first: [Element], _ second: [Element], by names: (Element) -> [String]
    ) -> [Element] {
        var places: [String: Int] = [:]
        for (index, item) in first.enumerated() {
            for name in names(item) { places[name] = index }
        }
        var result: [Element?] = first
        var replaced: Set<Int> = []
        var added: [Element] = []
        for item in second {
            let others = Set(names(item).compactMap { places[$0] }).subtracting(replaced).sorted()
            guard let place = others.first else {
                added.append(item)
                continue
            }
            for other in others { result[other] = nil }
            result[place] = item
            replaced.formUnion(others)
        }
        return result.compactMap { $0 } + added
    }

    /// The path in the container of a mount or a device: `[SOURCE:]PATH[:OPTIONS]`, or a map.
    private static func target(of item: Element) -> String {
        var path = Field(root: item)["target"]?.element.text ?? ""
        if let text = item.text {
            let parts = text.split(separator: ":", omittingEmptySubsequences: false)
            // `/dev/dri:rwm` has the same path on the host and in the container.
            path = String(parts.count > 1 && parts[1].hasPrefix("/") ? parts[1] : parts[0])
        }
        return normalized(path)
    }

    private static func normalized(_ path: some StringProtocol) -> String {
        "/" + path.split(separator: "/").joined(separator: "/")
    }

    /// A secret or config is replaced by a later item with the same source or the same target.
    private static func payload(_ item: Element, folder: String) -> [String] {
        let field = Field(root: item)
        let source = item.text ?? field["source"]?.element.text ?? ""
        let target = field["target"]?.element.text ?? source
        return ["source " + source, "target " + (target.hasPrefix("/") ? target : folder + target)]
    }

    private static func subnets(_ first: [Element], _ second: [Element]) -> [Element] {
        func subnet(_ item: Element) -> String? { Field(root: item)["subnet"]?.element.text }
        var result = first
        var places = Dictionary(zip(first.map(subnet), first.indices)) { first, _ in first }
        for item in second {
            if let index = places[subnet(item)] {
                result[index] = Merging.merge(result[index], item)
            } else {
                places[subnet(item)] = result.count
                result.append(item)
            }
        }
        return result
    }

    /// Appends the later ports, and removes the earlier ones that they repeat or collide with. An earlier range keeps
    /// its other ports.
    private static func ports(_ first: [Element], _ second: [Element]) -> [Element] {
        func read(_ item: Element) -> [PortConfig]? { try? PortNotation.ports(Field(root: item)) }
        var later = PortSet()
        for port in second.compactMap(read).joined() { later.insert(port) }
        // The reader reports the first port over the limit.
        guard later.ports.count <= ComposeLimits.servicePorts else { return first + second }
        func allowed(_ item: Element) -> Element? { Field(root: item)["x-allow"]?.element }
        var lists: [String: Element] = [:]
        let kept = first.flatMap { item -> [Element] in
            guard let ports = read(item) else { return [item] }
            if let list = allowed(item) { for port in ports { lists[AllowedClients.label(of: port)] = list } }
            let left = ports.filter { !later.contains($0) && !later.collides(with: $0) }
            return left.count == ports.count
                ? [item] : left.map { PortNotation.element($0, at: item.place).appending("x-allow", allowed(item)) }
        }
        if lists.isEmpty { return kept + second }
        // A later port keeps the `x-allow` of its target, unless it states one.
        return kept
            + second.flatMap { item -> [Element] in
                guard allowed(item) == nil, let ports = read(item) else { return [item] }
                let inherited = ports.map { lists[AllowedClients.label(of: $0)] }
                if item.isMap || inherited.allSatisfy({ $0 == nil }) {
                    return [item.appending("x-allow", inherited[0])]
                }
                return zip(ports, inherited).map { PortNotation.element($0, at: item.place).appending("x-allow", $1) }
            }
    }
}

public import LinuxSystem
public import Primitives

extension Capabilities {
    /// Applies added and dropped capabilities by Docker's rule. Adding `ALL` gives all except those dropped by name,
    /// dropping `ALL` gives only the added ones, and otherwise adding wins.
    public static func forContainer(adding: [String], dropping: [String]) throws(Failure) -> Capabilities {
        let added = try Wish(adding)
        let dropped = try Wish(dropping)
        if added.isAll { return all.subtracting(dropped.named) }
        if dropped.isAll { return added.named }
        return containerDefault.subtracting(dropped.named).union(added.named)
    }

    private struct Wish {
        var isAll = false
        var named: Capabilities = []

        init(_ names: [String]) throws(Failure) {
            for name in names {
                guard let found = Capabilities(name: name) else {
                    throw Failure(
                        .invalidArgument,
                        "\"\(name)\" is not a Linux capability: give a name of capabilities(7), such as NET_ADMIN, or ALL"
                    )
                }
                if found == .all { isAll = true } else { named.formUnion(found) }
            }
        }
    }
}

/// A caller's rights. Stacks are named by patterns, in which `*` stands for any text.
public enum Rights: Hashable, Sendable {
    case administrator
    /// The right to deploy a stack includes the right to view it.
    case limited(deploy: [String], view: [String])

    /// - Parameter stack: nil for an object outside of stacks, which only administrators change.
    public func mayDeploy(_ stack: String?) -> Bool {
        guard case .limited(let deploy, _) = self else { return true }
        guard let stack, !stack.isEmpty else { return false }
        return deploy.contains { Rights.pattern($0, matches: stack) }
    }

    /// - Parameter stack: nil for an object outside of stacks, which only the pattern `*` covers.
    public func mayView(_ stack: String?) -> Bool {
        guard case .limited(_, let view) = self else { return true }
        return mayDeploy(stack) || view.contains { Rights.pattern($0, matches: stack ?? "") }
    }

    public static func pattern(_ pattern: String, matches name: String) -> Bool {
        var parts = pattern.utf8.split(separator: UInt8(ascii: "*"), omittingEmptySubsequences: false)[...]
        var rest = Array(name.utf8)[...]
        guard let first = parts.popFirst(), rest.starts(with: first) else { return false }
        rest = rest.dropFirst(first.count)
        guard let last = parts.popLast() else { return rest.isEmpty }
        for part in parts where !part.isEmpty {
            guard let start = rest.indices.first(where: { rest[$0...].starts(with: part) }) else { return false }
            rest = rest[(start + part.count)...]
        }
        return rest.reversed().starts(with: last.reversed())
    }
}

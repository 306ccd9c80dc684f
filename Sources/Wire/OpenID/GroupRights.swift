public import ClusterModel
import Primitives

extension IdentityProvider.Group {
    /// Reads rules such as `ops=admin` and `shop=deployer:shop,blog*`. Rules for one group add up.
    static func all(_ rules: [String]) throws -> [IdentityProvider.Group] {
        var groups: [String: IdentityProvider.Group] = [:]
        for rule in rules {
            let group: IdentityProvider.Group = try IdentityProvider.Group(rule: rule)
            groups[group.name] = group.joined(with: groups[group.name] ?? group)
        }
        let patterns: Set<String> = Set(groups.values.flatMap { $0.deploy + $0.view })
        guard groups.count <= OpenIDLimits.groups, patterns.count <= OpenIDLimits.patterns else {
            throw Failure(
                .invalidArgument,
                "up to \(OpenIDLimits.groups) groups can have rights, with up to \(OpenIDLimits.patterns) patterns")
        }
        return groups.values.sorted { $0.name < $1.name }
    }

    private init(rule: String) throws {
        self.init()
        let wrong: Failure = Failure(
            .invalidArgument,
            "\(rule.quoted) is not a rule for a group: write GROUP=admin, GROUP=deployer:STACKS or GROUP=viewer:STACKS, "
                + "with commas between stacks and * for any text")
        // The name of an LDAP group has such signs itself.
        guard let sign: String.Index = rule.lastIndex(of: "=") else { throw wrong }
        name = String(rule[..<sign].stripped)
        // Each part of such a name has a sign, so a last part without one follows another rule.
        guard !name.contains("=") || name.split(separator: ",").last?.contains("=") == true else {
            throw Failure(
                .invalidArgument,
                "\(rule.quoted) has several rules: give each one, such as GROUP=admin, its own --group or its own line")
        }
        let role: [Substring] = rule[sign...].dropFirst().split(separator: ":", omittingEmptySubsequences: false)
        let patterns: [String] = role[role.count - 1].split(separator: ",", omittingEmptySubsequences: false).map {
            String($0.stripped)
        }
        guard (1...OpenIDLimits.settingBytes).contains(name.utf8.count), patterns.allSatisfy(Self.isPattern) else {
            throw wrong
        }
        switch (String(role[0].stripped), role.count) {
        case ("admin", 1): isAdministrator = true
        case ("deployer", 2): deploy = patterns
        case ("viewer", 2): view = patterns
        default: throw wrong
        }
    }

    private static func isPattern(_ text: String) -> Bool {
        (1...OpenIDLimits.patternBytes).contains(text.utf8.count)
            && text.utf8.allSatisfy { $0.isLetterOrDigit || "._-*".utf8.contains($0) }
    }

    fileprivate func joined(with other: IdentityProvider.Group) -> IdentityProvider.Group {
        var sum: IdentityProvider.Group = self
        sum.isAdministrator = isAdministrator || other.isAdministrator
        sum.deploy = sum.isAdministrator ? [] : Set(deploy + other.deploy).sorted()
        sum.view = sum.isAdministrator ? [] : Set(view + other.view).sorted()
        return sum
    }

    /// The rules that give these rights.
    public var rules: [String] {
        if isAdministrator { return ["\(name)=admin"] }
        let lists: [(role: String, patterns: [String])] = [("deployer", deploy), ("viewer", view)]
        return lists.filter { !$0.patterns.isEmpty }.map { "\(name)=\($0.role):\($0.patterns.joined(separator: ","))" }
    }
}

extension IdentityProvider {
    /// The rights of a member of these groups, which may be none.
    func rights(of names: [String]) -> Group {
        groups.filter { names.contains($0.name) }.reduce(Group()) { $0.joined(with: $1) }
    }
}

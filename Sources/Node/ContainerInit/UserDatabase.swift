import Glibc
package import LaunchProtocol
package import LinuxSystem

/// The user and groups that a container's program runs as.
package struct ResolvedUser: Equatable {
    package var user: UInt32
    package var group: UInt32
    var groups: [UInt32]
    var home: String
}

/// The users and groups of an image: /etc/passwd and /etc/group (passwd(5), group(5)).
package struct UserDatabase {
    private struct User {
        var name: Substring
        var number: UInt32
        var group: UInt32
        var home: Substring
    }

    private struct Group {
        var name: Substring
        var number: UInt32
        var members: [Substring]
    }

    private let users: [User]
    private let groups: [Group]

    /// Skips lines without a name and a numeric id. Other fields may be missing, as with Docker.
    package init(passwd: String, group: String) {
        users = UserDatabase.lines(passwd).compactMap { fields in
            guard fields.count >= 3, let number = UserDatabase.number(fields[2]),
                let group = fields.count > 3 && !fields[3].isEmpty ? UserDatabase.number(fields[3]) : 0
            else { return nil }
            return User(name: fields[0], number: number, group: group, home: fields.count > 5 ? fields[5] : "")
        }
        groups = UserDatabase.lines(group).compactMap { fields in
            guard fields.count >= 3, let number = UserDatabase.number(fields[2]) else { return nil }
            let members = fields.count > 3 ? fields[3].split(separator: ",") : []
            return Group(name: fields[0], number: number, members: members)
        }
    }

    /// The fields of each line. Accepts CRLF line endings.
    private static func lines(_ text: String) -> [[Substring]] {
        text.split { $0 == "\n" || $0 == "\r\n" }.map { $0.split(separator: ":", omittingEmptySubsequences: false) }
    }

    /// Reads both files below the current root.
    static func ofCurrentRoot() -> UserDatabase {
        guard let root = try? AnchoredFolder(path: "/") else { return UserDatabase(passwd: "", group: "") }
        return UserDatabase(below: root)
    }

    /// Reads both files of another tree. Anything but a readable regular file counts as empty.
    package init(below root: borrowing AnchoredFolder) {
        self.init(
            passwd: (try? Self.text("/etc/passwd", root)) ?? "", group: (try? Self.text("/etc/group", root)) ?? "")
    }

    private static func text(_ path: String, _ root: borrowing AnchoredFolder) throws -> String {
        let found = try root.openPath(path)
        var status = stat()
        guard fstat(found.number, &status) == 0, status.st_mode & S_IFMT == S_IFREG else { return "" }
        let bytes = try root.open(path, O_RDONLY | O_NONBLOCK).readAll(
            maximumBytes: SupervisorLimits.userDatabaseBytesMax)
        return String(decoding: bytes, as: UTF8.self)
    }

    /// Resolves `name`, `uid`, `name:group` or `uid:gid`; empty is root. A number needs no entry, a name does.
    ///
    /// As with Docker, a group given with the user replaces the ones that /etc/group adds.
    package func resolve(_ text: String, additionalGroups: [String]) throws(LaunchFailure) -> ResolvedUser {
        let parts = text.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false)
        var resolved = ResolvedUser(user: 0, group: 0, groups: [], home: "/")
        let entry: User?
        let wanted = parts.first ?? ""
        switch try wanted.isEmpty ? Identifier.number(0) : Identifier(wanted, of: "user") {
        case .number(let number):
            resolved.user = number
            entry = users.first { $0.number == number }
        case .name(let name):
            entry = users.first { $0.name == name }
            guard let entry else { throw UserDatabase.unknown("user", name, "passwd file") }
            resolved.user = entry.number
        }
        if let entry {
            resolved.group = entry.group
            if !entry.home.isEmpty { resolved.home = String(entry.home) }
        }
        if parts.count == 2, !parts[1].isEmpty {
            resolved.group = try groupNumber(parts[1])
        } else if let name = entry?.name {
            resolved.groups = groups.filter { $0.members.contains(name) }.map(\.number)
        }
        for group in additionalGroups { resolved.groups.append(try groupNumber(group[...])) }
        // Add the primary group to the supplementary groups, so that changing the gid cannot bypass a file's negative
        // group permissions (CVE-2022-36109).
        resolved.groups.insert(resolved.group, at: 0)
        var seen: Set<UInt32> = []
        resolved.groups = resolved.groups.filter { seen.insert($0).inserted }
        return resolved
    }

    private func groupNumber(_ text: Substring) throws(LaunchFailure) -> UInt32 {
        switch try Identifier(text, of: "group") {
        case .number(let number): return number
        case .name(let name):
            guard let group = groups.first(where: { $0.name == name }) else {
                throw UserDatabase.unknown("group", name, "group file")
            }
            return group.number
        }
    }

    /// Parses a uid or gid up to `Int32.max`. That excludes 4294967295 (-1), which tells setresuid(2) to change nothing
    /// and would leave the program running as root.
    private static func number(_ text: Substring) -> UInt32? {
        UInt32(text).flatMap { $0 <= UInt32(Int32.max) ? $0 : nil }
    }

    private static func unknown(_ what: String, _ name: Substring, _ file: String) -> LaunchFailure {
        failure(what, name, "no matching entries in \(file)")
    }

    private static func failure(_ what: String, _ name: Substring, _ reason: String) -> LaunchFailure {
        LaunchFailure(stage: "unable to find \(what)", subject: String(name), errno: ENOENT, reason: reason)
    }

    /// A user or group, by number or name. Numeric text is never looked up as a name: an image could name its root user
    /// "1000".
    private enum Identifier {
        case number(UInt32)
        case name(Substring)

        init(_ text: Substring, of what: String) throws(LaunchFailure) {
            let digits = text.first == "-" || text.first == "+" ? text.dropFirst() : text
            if digits.isEmpty || !digits.utf8.allSatisfy({ UInt8(ascii: "0")...UInt8(ascii: "9") ~= $0 }) {
                self = .name(text)
            } else if let number = UserDatabase.number(text) {
                self = .number(number)
            } else {
                throw UserDatabase.failure(what, text, "numbers go from 0 to \(Int32.max)")
            }
        }
    }
}

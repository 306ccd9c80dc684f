public import ClusterModel
public import Primitives

extension Docker {
    /// The parsed `--security-opt` options.
    public struct SecurityOptions: Hashable, Sendable {
        public var systemCalls = HostSettings.SystemCalls.usual
        public var noNewPrivileges = false
        /// ``HostSettings/appArmorProfile``.
        public var appArmorProfile = ""
        /// The `label` option verbatim; nil if there is none, or only `label=disable`.
        public private(set) var label: String?

        /// - Throws: ``Failure`` with code `invalidArgument`, quoting the unsupported option.
        public init(_ options: [String]) throws(Failure) {
            for option in options {
                // The separator is `=`, or `:` in the older syntax (`seccomp:unconfined`).
                guard let separator = option.firstIndex(where: { $0 == "=" || $0 == ":" }) else {
                    guard option == "no-new-privileges" else { throw SecurityOptions.refusal(option) }
                    noNewPrivileges = true
                    continue
                }
                let value = String(option[option.index(after: separator)...])
                try read(String(option[..<separator]), value, option)
            }
        }

        init(_ spec: ClusterModel.ContainerSpec) {
            systemCalls = spec.host.systemCalls
            noNewPrivileges = spec.noNewPrivileges
            appArmorProfile = spec.host.appArmorProfile
        }

        /// As `docker inspect` shows them.
        var texts: [String] {
            let calls =
                switch systemCalls {
                case .usual: [String]()
                case .all: ["seccomp=unconfined"]
                case .profile(let text): ["seccomp=" + text]
                }
            let profile = appArmorProfile.isEmpty ? [] : ["apparmor=" + appArmorProfile]
            return (noNewPrivileges ? ["no-new-privileges"] : []) + calls + profile
        }

        private mutating func read(_ name: String, _ value: String, _ option: String) throws(Failure) {
            switch name {
            case "no-new-privileges":
                guard let isWanted = Bool(value) else { throw SecurityOptions.refusal(option) }
                noNewPrivileges = isWanted
            case "seccomp":
                systemCalls =
                    switch value {
                    case "unconfined": .all
                    case "builtin": .usual
                    default: .profile(value)
                    }
            case "apparmor":
                if !value.isEmpty { try AppArmorOptions.check(value, field: "SecurityOpt apparmor") }
                appArmorProfile = value
            case "writable-cgroups":
                guard value == "false" else {
                    throw Failure(
                        .invalidArgument,
                        "SecurityOpt \"\(option)\": only privileged containers can write to their cgroups: leave it out"
                    )
                }
            case "label": if value != "disable" { label = option }
            default: throw SecurityOptions.refusal(option)
            }
        }

        private static func refusal(_ option: String) -> Failure {
            Failure(
                .invalidArgument,
                "invalid --security-opt: \"\(option)\": seccomp, no-new-privileges, apparmor and label are known")
        }
    }
}

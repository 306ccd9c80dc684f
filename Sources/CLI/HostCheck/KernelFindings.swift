import ClusterModel

extension Finding {
    /// Shortfalls of one subject share a finding.
    fileprivate static func of(_ shortfalls: [Shortfall], _ subject: Subject, _ severity: Severity) -> [Finding] {
        if shortfalls.isEmpty { return [] }
        var remedies: [String] = []
        for item in shortfalls where !remedies.contains(item.remedy) { remedies.append(item.remedy) }
        let losses = shortfalls.map { "without \($0.loss): \($0.reason)" }.joined(separator: "; ")
        return [Finding(subject, severity, "containers run \(losses)", remedies.joined(separator: " "))]
    }
}

extension HostReadings {
    var kernelFindings: [Finding] {
        guard kernel < CheckLimits.kernel else {
            let shortfalls = Shortfall.ofUserNamespaces(
                kernel: kernel.description, maximum: settings["user.max_user_namespaces"], nesting: nestingObstacle)
            return Finding.of(shortfalls, .kernel, .note)
        }
        return [
            Finding(
                .kernel, .problem, "Linux \(kernel) is too old for containers of swarmd",
                "Run Linux \(CheckLimits.kernel) or later; Debian 12 has 6.1.")
        ]
    }

    var moduleFindings: [Finding] {
        if hasLostModules {
            return [
                Finding(
                    .modules, .warning, "the modules of the running kernel were removed, probably by an upgrade",
                    "Reboot the machine: modules that are not loaded yet cannot be used before that.")
            ]
        }
        return missingParts.map { part in
            Finding(
                .modules, .problem, "the kernel has no \(part.rawValue): \(part.use)",
                "Install the complete kernel: linux-image-amd64 instead of linux-image-cloud-amd64, or build it with this module."
            )
        }
    }

    /// A note, because `--strict` must not fail on a machine that needs no such rule.
    var egressFindings: [Finding] {
        takesEgressRules || hasLostModules ? [] : Finding.of([.ofEgressRules], .modules, .note)
    }

    var cgroupFindings: [Finding] {
        let controllers: Set<String>
        switch cgroups {
        case .none:
            return [
                Finding(
                    .cgroups, .problem, "no cgroups are mounted: containers cannot be tracked or limited",
                    "Mount them: mount -t cgroup2 none /sys/fs/cgroup")
            ]
        case .version1(let there), .version2(let there): controllers = there
        }
        return Finding.of(Shortfall.ofLimits(controllers: controllers, isNested: container != nil), .cgroups, .warning)
    }

    var appArmorFindings: [Finding] {
        switch appArmor {
        case .usable: []
        case .off where container != nil:
            [
                Finding(
                    .apparmor, .note, "this container has no access to AppArmor: its containers get no profile",
                    "Where several teams share the cluster, use a virtual machine.")
            ]
        case .off:
            [
                Finding(
                    .apparmor, .note, "the kernel has no AppArmor: containers run without a profile",
                    "Where several teams share the cluster, use a kernel that has it, as those of Debian and Ubuntu do."
                )
            ]
        case .withoutParser:
            [
                Finding(
                    .apparmor, .warning,
                    "apparmor_parser is missing: confined tasks do not start, and other containers get no AppArmor profile",
                    "Install it: apt install apparmor")
            ]
        }
    }

    var randomnessFindings: [Finding] {
        if !hasRandomNumbers {
            return [
                Finding(
                    .randomness, .problem,
                    "the kernel has no random numbers yet: programs that create keys have to wait",
                    "Give a virtual machine a virtio-rng device, or install haveged.")
            ]
        }
        guard kernel < CheckLimits.modernRandomKernel, entropyBits < CheckLimits.entropyBits else { return [] }
        return [
            Finding(
                .randomness, .warning, "the kernel has gathered only \(entropyBits) bits for random numbers",
                "Give a virtual machine a virtio-rng device, or install haveged.")
        ]
    }
}

extension KernelVersion {
    public var userNamespaceFindings: [Finding] {
        guard self < CheckLimits.userNamespaceKernel else { return [] }
        return [
            Finding(
                .kernel, .note, "Linux \(self) is too old to give containers a user namespace",
                "Run Linux \(CheckLimits.userNamespaceKernel) or later. On Ubuntu 22.04, install linux-generic-hwe-22.04."
            )
        ]
    }
}

extension HostReadings {
    var kernelFindings: [Finding] {
        guard kernel < CheckLimits.kernel else { return kernel.userNamespaceFindings }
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
        if takesEgressRules || hasLostModules { return [] }
        return [
            Finding(
                .modules, .note,
                "the kernel refuses the rules of x-egress: containers with it or an edition do not start",
                "Use a kernel with CONFIG_NF_TABLES_BRIDGE and CONFIG_NFT_REJECT_INET, or write x-egress: any.")
        ]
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
        let missing = ["cpu", "memory", "pids"].filter { !controllers.contains($0) }
        if missing.isEmpty { return [] }
        return [
            Finding(
                .cgroups, .warning, "limits of containers do not work for: \(missing.joined(separator: ", "))",
                missing.contains("memory")
                    ? "Start the kernel with cgroup_enable=memory, as on a Raspberry Pi in /boot/firmware/cmdline.txt."
                    : "Start the kernel without cgroup_disable.")
        ]
    }

    var appArmorFindings: [Finding] {
        switch appArmor {
        case .usable: []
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

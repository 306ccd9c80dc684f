import CSeccomp
import Glibc
import LinuxSystem
public import Primitives

extension SeccompProfile {
    /// The filter as the kernel takes it (`struct sock_filter[]`), for this machine's architecture and its 32-bit ones.
    ///
    /// Takes milliseconds: compile once and keep the bytes.
    ///
    /// - Parameter isNativeOnly: whether a 32-bit call ends the thread instead.
    public func compiled(isNativeOnly: Bool = false) throws(Failure) -> [UInt8] {
        guard let context = seccomp_init(cseccomp_errno(UInt32(EPERM))) else {
            throw Failure(.internal, "cannot compile the seccomp profile: out of memory")
        }
        defer { seccomp_release(context) }
        for architecture in SeccompProfile.architectures where !isNativeOnly {
            let result = seccomp_arch_add(context, architecture.rawValue)
            // EEXIST: a new context already has the native architecture.
            guard result == 0 || result == -EEXIST else { throw SeccompProfile.failure("architecture", result) }
        }
        // A balanced tree instead of a list: some 10 comparisons for a call instead of some 300. Older libraries
        // (before 2.5) do not know the setting, and compile a correct filter without it.
        _ = seccomp_attr_set(context, SCMP_FLTATR_CTL_OPTIMIZE, 2)
        // no_new_privs is left to the code that installs the filter. libseccomp rejects rules with the default action,
        // so they are skipped, as in runc.
        for rule in rules.flatMap(\.compilable) where rule.action != .fail(errno: UInt32(EPERM)) {
            for call in rule.calls { try SeccompProfile.add(rule, call, to: context) }
        }
        return try NewerCalls.program(for: rules) + SeccompProfile.export(context)
    }

    private static var architectures: [Architecture] {
        #if arch(x86_64)
            [.amd64, .x86, .x32]
        #elseif arch(arm64)
            [.arm64, .arm]
        #else
            []
        #endif
    }

    /// Numbers of libseccomp's SCMP_ARCH_…, which are AUDIT_ARCH_… of linux/audit.h.
    private enum Architecture: UInt32 {
        case x86 = 0x4000_0003
        case amd64 = 0xc000_003e
        case x32 = 0x4000_003e
        case arm = 0x4000_0028
        case arm64 = 0xc000_00b7
    }

    private static func add(_ rule: Rule, _ call: String, to context: scmp_filter_ctx) throws(Failure) {
        let number = seccomp_syscall_resolve_name(call)
        let unknown: Int32 = -1
        if number == unknown { return }
        let comparisons = rule.conditions.map { condition in
            let (operation, first, second): (scmp_compare, UInt64, UInt64) =
                switch condition.comparison {
                case .equal(let value): (SCMP_CMP_EQ, value, 0)
                case .notEqual(let value): (SCMP_CMP_NE, value, 0)
                case .below(let value): (SCMP_CMP_LT, value, 0)
                case .atMost(let value): (SCMP_CMP_LE, value, 0)
                case .atLeast(let value): (SCMP_CMP_GE, value, 0)
                case .above(let value): (SCMP_CMP_GT, value, 0)
                case .masked(let mask, let value): (SCMP_CMP_MASKED_EQ, mask, value)
                }
            return scmp_arg_cmp(arg: condition.argument, op: operation, datum_a: first, datum_b: second)
        }
        let action: UInt32 =
            switch rule.action {
            case .allow: cseccomp_allow
            case .fail(let errno): cseccomp_errno(errno)
            }
        let result = comparisons.withUnsafeBufferPointer {
            seccomp_rule_add_array(context, action, number, UInt32($0.count), $0.baseAddress)
        }
        // EDOM: the call exists only on other architectures.
        guard result == 0 || result == -EDOM else { throw failure(call, result) }
    }

    private static func export(_ context: scmp_filter_ctx) throws(Failure) -> [UInt8] {
        do throws(Errno) {
            let file = try File.inMemory(named: "seccomp", [])
            let result = seccomp_export_bpf(context, file.number)
            guard result == 0 else { throw Errno(-result) }
            return try file.read(upTo: 1 << 20, at: 0)
        } catch {
            throw Failure(.internal, "cannot export the seccomp filter: \(error)")
        }
    }

    private static func failure(_ what: String, _ result: Int32) -> Failure {
        Failure(.internal, "cannot compile the seccomp profile (\(what)): \(Errno(-result))")
    }
}

extension SeccompProfile.Rule {
    /// The equivalent rules for libseccomp, which compares each argument only once per rule. As in runc, a rule with
    /// several conditions on one argument applies if any of its conditions holds.
    fileprivate var compilable: [SeccompProfile.Rule] {
        if Set(conditions.map(\.argument)).count == conditions.count { return [self] }
        return conditions.map { SeccompProfile.Rule(calls, action, [$0]) }
    }
}

/// Caches compiled default profiles by capability set.
public actor SeccompFilters {
    private var filters: [Set<String>: [UInt8]] = [:]

    public init() {}

    /// The default profile's filter for a container with these capabilities.
    public func containerDefault(_ capabilities: Set<String>) throws -> [UInt8] {
        if let filter = filters[capabilities] { return filter }
        let filter = try SeccompProfile.containerDefault(capabilities: capabilities).compiled()
        filters[capabilities] = filter
        return filter
    }
}

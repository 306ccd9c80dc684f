import CSeccomp
import Glibc

/// A prologue to libseccomp's filter that handles system calls which the library may not know.
///
/// The filter would reject them with EPERM, which C libraries treat as final; ENOSYS makes them fall back to older
/// calls. Since Linux 5.1 a new call has the same number on all architectures of a machine, so the prologue does not
/// check the architecture.
enum NewerCalls {
    /// Sorted by number. libseccomp 2.5.4 knows none of them, and the profile has no rules for later calls.
    private static let names = [
        "cachestat", "fchmodat2", "map_shadow_stack", "futex_wake", "futex_wait", "futex_requeue", "statmount",
        "listmount", "lsm_get_self_attr", "lsm_set_self_attr", "lsm_list_modules", "mseal", "setxattrat", "getxattrat",
        "listxattrat", "removexattrat",
    ]
    private static let firstNumber: UInt32 = 451
    private static let lastNumber = firstNumber + UInt32(names.count) - 1

    // Old calls with high numbers, which are left to libseccomp.
    #if arch(arm64)
        /// 32-bit Arm's private calls: cacheflush, set_tls.
        private static let oldNumbers: ClosedRange<UInt32> = 0xf_0000...0xf_07ff
    #else
        /// The calls specific to x32.
        private static let oldNumbers: ClosedRange<UInt32> = 512...547
    #endif
    /// The bit that distinguishes x32 calls from x86-64 calls; no call number on any architecture is this high.
    private static let x32Mark: UInt32 = 1 << 30

    /// Builds the prologue: newer calls that the rules allow unconditionally pass, unknown calls fail with ENOSYS, and
    /// all others fall through to libseccomp's filter.
    static func program(for rules: [SeccompProfile.Rule]) -> [UInt8] {
        let open = Set(rules.filter { $0.action == .allow && $0.conditions.isEmpty }.flatMap(\.calls))
        let allowed = names.indices.filter { open.contains(names[$0]) }.map { firstNumber + UInt32($0) }
        let unknown = allowed.count + 6
        let allow = unknown + 1
        let filter = allow + 1
        var program = Program()
        program.add(.loadWord, 0)
        program.add(.and, ~x32Mark)
        program.jump(.isAtLeast, firstNumber, else: filter)
        for number in allowed { program.jump(.isEqual, number, to: allow) }
        program.jump(.isAbove, lastNumber, else: filter)
        program.jump(.isAtLeast, oldNumbers.lowerBound, else: unknown)
        program.jump(.isAbove, oldNumbers.upperBound, to: unknown, else: filter)
        program.add(.answer, cseccomp_errno(UInt32(ENOSYS)))
        program.add(.answer, cseccomp_allow)
        return program.bytes
    }

    /// Instructions of classic BPF (`struct sock_filter`, linux/filter.h).
    private struct Program {
        enum Code: UInt8 {
            /// Loads from `struct seccomp_data`, which begins with the call's number.
            case loadWord = 0x20
            case and = 0x54
            case isEqual = 0x15
            case isAbove = 0x25
            case isAtLeast = 0x35
            case answer = 0x06
        }

        private(set) var bytes: [UInt8] = []

        mutating func add(_ code: Code, _ constant: UInt32) { append(code, constant, 0, 0) }

        /// Adds a conditional jump to instruction indexes; nil means the next instruction.
        mutating func jump(_ code: Code, _ constant: UInt32, to target: Int? = nil, else other: Int? = nil) {
            let next = bytes.count / 8 + 1
            append(code, constant, UInt8((target ?? next) - next), UInt8((other ?? next) - next))
        }

        private mutating func append(_ code: Code, _ constant: UInt32, _ ifTrue: UInt8, _ ifFalse: UInt8) {
            bytes += [code.rawValue, 0, ifTrue, ifFalse]
            // Both architectures are little-endian.
            bytes += (0..<4).map { UInt8(truncatingIfNeeded: constant >> ($0 * 8)) }
        }
    }
}

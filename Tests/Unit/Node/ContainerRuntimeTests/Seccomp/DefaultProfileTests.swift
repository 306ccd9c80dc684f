import Glibc
import LinuxSystem
import Testing

@testable import ContainerRuntime

@Suite struct DefaultProfileTests {
    private enum Answer: Equatable {
        case allow
        case fail(UInt32)
    }

    /// Interprets a classic BPF program on a struct seccomp_data, as the kernel does.
    private func answer(
        _ filter: [UInt8], call: Int, arguments: [UInt64] = [], architecture: UInt32 = 0xc000_003e
    ) throws -> Answer {
        func word(_ offset: Int) -> UInt32 {
            let all = arguments + [UInt64](repeating: 0, count: 6 - arguments.count)
            switch offset {
            case 0: return UInt32(call)
            case 4: return architecture
            case 8, 12: return 0
            default:
                let value = all[(offset - 16) / 8]
                return UInt32(truncatingIfNeeded: offset % 8 == 0 ? value : value >> 32)
            }
        }
        var accumulator: UInt32 = 0
        var position = 0
        for _ in 0..<5_000 {
            let bytes = filter[(position * 8)..<(position * 8 + 8)].map { UInt32($0) }
            let code = bytes[0] | bytes[1] << 8
            let constant = bytes[4] | bytes[5] << 8 | bytes[6] << 16 | bytes[7] << 24
            position += 1
            func jump(_ condition: Bool) { position += Int(condition ? bytes[2] : bytes[3]) }
            switch code {
            case 0x20: accumulator = word(Int(constant))
            case 0x54: accumulator &= constant
            case 0x05: position += Int(constant)
            case 0x15: jump(accumulator == constant)
            case 0x25: jump(accumulator > constant)
            case 0x35: jump(accumulator >= constant)
            case 0x45: jump(accumulator & constant != 0)
            case 0x06: return constant == 0x7fff_0000 ? .allow : .fail(constant & 0xffff)
            default: try #require(Bool(false), "unknown instruction \(code)")
            }
        }
        try #require(Bool(false), "the filter does not end")
        return .allow
    }

    #if arch(x86_64)
        @Test func theDefaultProfileAllowsAndDeniesSyscallsAsDockerDoes() throws {
            let names = Set(Capabilities.containerDefault.memberNames)
            let filter = try SeccompProfile.containerDefault(capabilities: names).compiled()
            let (read, mount, unshare, keyctl, chroot, personality, clone, clone3) =
                (0, 165, 272, 250, 161, 135, 56, 435)
            let refused = Answer.fail(UInt32(EPERM))
            #expect(try answer(filter, call: read) == .allow)
            #expect(try answer(filter, call: chroot) == .allow)
            for call in [mount, unshare, keyctl] { #expect(try answer(filter, call: call) == refused) }
            #expect(try answer(filter, call: personality, arguments: [0]) == .allow)
            #expect(try answer(filter, call: personality, arguments: [0xffff_ffff]) == .allow)
            #expect(try answer(filter, call: personality, arguments: [0x40000]) == refused)
            #expect(try answer(filter, call: clone, arguments: [17]) == .allow)
            #expect(try answer(filter, call: clone, arguments: [0x1000_0000 | 17]) == refused)
            #expect(try answer(filter, call: clone3) == .fail(UInt32(ENOSYS)))
        }

        private static let x86: UInt32 = 0x4000_0003
        private static let x32Mark = 1 << 30

        @Test func cryptoAndVsockSocketsAreDenied() throws {
            let filter = try SeccompProfile.containerDefault(capabilities: []).compiled()
            let refused = Answer.fail(UInt32(EPERM))
            let expected: [(Answer, [UInt64])] = [
                // Unix, Internet, netlink, packets, Bluetooth, NFC, XDP.
                (.allow, [1, 2, 10, 16, 17, 31, 39, 44]),
                // Cryptography, virtual machines, and families that Linux has removed or does not know.
                (refused, [38, 40, 12, 23, 37, 46]),
            ]
            for (answer, families) in expected {
                for family in families {
                    #expect(try self.answer(filter, call: 41, arguments: [family]) == answer, "\(family)")
                    #expect(try self.answer(filter, call: 41 | Self.x32Mark, arguments: [family]) == answer)
                    #expect(try self.answer(filter, call: 359, arguments: [family], architecture: Self.x86) == answer)
                }
            }
            // The kernel uses only the lower 32 bits.
            #expect(try answer(filter, call: 41, arguments: [1 << 32 | 38]) == refused)
            let socketcall = 102
            for call: UInt64 in 1...20 {
                #expect(
                    try answer(filter, call: socketcall, arguments: [call], architecture: Self.x86)
                        == .fail(UInt32(ENOSYS)))
            }
        }

        @Test func syscallsNewerThanTheProfileReturnENOSYS() throws {
            let filter = try SeccompProfile.containerDefault(capabilities: []).compiled()
            let (cachestat, futexWait, statmount, lsmListModules, mseal, removexattrat) = (451, 455, 457, 461, 462, 466)
            let modes: [(UInt32, Int)] = [(0xc000_003e, 0), (0xc000_003e, Self.x32Mark), (Self.x86, 0)]
            for (architecture, mark) in modes {
                func result(_ call: Int) throws -> Answer {
                    try answer(filter, call: call | mark, architecture: architecture)
                }
                for call in [cachestat, futexWait, statmount, mseal, removexattrat] {
                    #expect(try result(call) == .allow, "\(call)")
                }
                #expect(try result(lsmListModules) == .fail(UInt32(EPERM)))
                for call in [467, 511, 548, 9_999, 0xf_0002] {
                    #expect(try result(call) == .fail(UInt32(ENOSYS)), "\(call)")
                }
            }
            // x32 has its own numbers above all others, such as the one for readv.
            #expect(try answer(filter, call: 515 | Self.x32Mark) == .allow)
            #expect(try answer(filter, call: 0xffff_ffff) == .fail(UInt32(ENOSYS)))
        }

        /// Custom profiles list denied calls next to allowed ones, and compare an argument more than once, which runc
        /// accepts.
        @Test func redundantRulesAndRepeatedArgumentConditionsCompile() throws {
            let (read, mount, socket) = (0, 165, 41)
            let refused = Answer.fail(UInt32(EPERM))
            let profile = SeccompProfile(rules: [
                .init(["mount", "reboot"], .fail(errno: UInt32(EPERM))), .init(["read"]),
                .init(["socket"], .allow, [.init(argument: 0, .equal(1)), .init(argument: 0, .equal(2))]),
                .init(["mount"], .fail(errno: 5), [.init(argument: 3, .equal(9))]),
            ])
            let filter = try profile.compiled()
            #expect(try answer(filter, call: read) == .allow)
            #expect(try answer(filter, call: mount) == refused)
            #expect(try answer(filter, call: mount, arguments: [0, 0, 0, 9]) == .fail(5))
            for (family, expected) in [(1, Answer.allow), (2, .allow), (3, refused)] {
                #expect(try answer(filter, call: socket, arguments: [UInt64(family)]) == expected)
            }
        }

        @Test func aCapabilityAllowsItsSyscalls() throws {
            let filter = try SeccompProfile.containerDefault(capabilities: ["CAP_SYS_ADMIN"]).compiled()
            for call in [165, 272, 56, 435, 461] { #expect(try answer(filter, call: call) == .allow) }
            #expect(try answer(filter, call: 161) == .fail(UInt32(EPERM)))
        }
    #endif

    @Test func aFilterIsCompiledOnce() async throws {
        let filters = SeccompFilters()
        let first = try await filters.containerDefault(["CAP_KILL"])
        #expect(try await filters.containerDefault(["CAP_KILL"]) == first)
        #expect(first.count % 8 == 0 && !first.isEmpty)
    }
}

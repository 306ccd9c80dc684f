import ContainerRuntime
import Glibc
import LinuxSystem
import Synchronization
import Testing

struct NetworkProfileTests {
    private final class Answer: Sendable {
        let refused = Mutex<[String]?>(nil)
    }

    /// The calls that fail with EPERM. Their arguments are invalid, so the others have no effect either.
    private static func refusedCalls() -> [String] {
        var refused: [String] = []
        func note(_ name: String, _ result: Int32) { if result == -1, errno == EPERM { refused.append(name) } }
        note("inet", socket(AF_INET, -1, 0))
        note("inet6", socket(AF_INET6, -1, 0))
        note("unix", socket(AF_UNIX, -1, 0))
        note("netlink", socket(AF_NETLINK, -1, 0))
        note("open", open("", O_RDWR))
        note("create", open("", O_RDWR | O_CREAT, 0))
        note("linger", setsockopt(-1, SOL_SOCKET, SO_LINGER, nil, 0))
        note("iptables", setsockopt(-1, 0, 64, nil, 0))
        note("owner", fcntl(-1, F_SETOWN, 0))
        note("kill", kill(Int32.max, 0))
        note("chroot", chroot(""))
        note("unlink", unlink(""))
        if CurrentProcess.execute("", arguments: ["-"], environment: []).rawValue == EPERM { refused.append("exec") }
        return refused
    }

    @Test(arguments: [false, true]) func unneededCallsFail(isKeeper: Bool) throws {
        let filter = try SeccompProfile.networkFilter(isKeeper: isKeeper)
        let answer = Answer()
        // The filter applies to this thread alone, and ends with it.
        try SystemThread.start(name: "filtered") {
            do {
                try CurrentProcess.setNoNewPrivileges()
                try CurrentProcess.installSeccompFilter(filter)
                answer.refused.withLock { $0 = NetworkProfileTests.refusedCalls() }
            } catch { answer.refused.withLock { $0 = ["\(error)"] } }
        }
        for _ in 0..<6000 where answer.refused.withLock({ $0 == nil }) { usleep(10_000) }
        let refused = answer.refused.withLock { $0 }
        let carrier = ["unix", "netlink", "create", "iptables", "owner", "kill", "chroot", "unlink", "exec"]
        #expect(refused == (isKeeper ? ["unlink"] : carrier))
    }
}

import Glibc
public import Primitives

/// The system calls of `swarm-network`. Any other call fails, and does not end the process.
///
/// The lists include the variants that other architectures and versions of glibc use, such as `ppoll` for `poll`.
extension SeccompProfile {
    /// The filter for one half of the network process. The carrier also inherits the keeper's.
    public static func networkFilter(isKeeper: Bool) throws(Failure) -> [UInt8] {
        let narrowed = narrowedForCarrier
        let own = isKeeper ? [Rule(keeperCalls + narrowed.flatMap(\.calls))] : narrowed
        // A filter cannot read the flags of clone3. ENOSYS makes glibc fall back to clone.
        let rules = own + [Rule(carrierCalls), Rule(["clone3"], .fail(errno: UInt32(ENOSYS)))]
        // The 32-bit `socketcall` would bypass the conditions on sockets.
        return try SeccompProfile(rules: rules).compiled(isNativeOnly: true)
    }

    private static let carrierCalls: [String] = """
        accept accept4 bind connect getpeername getsockname getsockopt recvfrom recvmmsg recvmsg sendmmsg sendmsg sendto
        shutdown close dup fstat newfstatat statx lseek pread64 read readv write writev
        epoll_create1 epoll_ctl epoll_pwait epoll_pwait2 epoll_wait eventfd2 poll ppoll
        brk madvise membarrier mmap mprotect mremap mseal munmap map_shadow_stack getrandom sysinfo uname
        clock_getres clock_gettime clock_nanosleep gettimeofday nanosleep time
        exit exit_group futex futex_requeue futex_wait futex_waitv futex_wake getcpu getpid gettid restart_syscall rseq
        rt_sigaction rt_sigprocmask rt_sigreturn sigaltstack sched_getaffinity sched_getscheduler sched_yield
        set_robust_list
        """.split(whereSeparator: \.isWhitespace).map(String.init)

    /// The keeper starts carriers, so it also needs the calls of the dynamic loader and of a carrier's first steps.
    private static let keeperCalls: [String] = """
        access arch_prctl capget capset chdir chroot close_range dup2 dup3 execve faccessat faccessat2 fstatfs getcwd
        getdents64 getegid geteuid getgid getrlimit getuid inotify_add_watch inotify_init1 kill lstat memfd_create open
        pidfd_open prlimit64 pwrite64 readlink readlinkat seccomp set_tid_address setrlimit setsid socketpair stat statfs
        vfork wait4 waitid
        """.split(whereSeparator: \.isWhitespace).map(String.init)

    /// The calls with which root could otherwise leave its confinement, limited to the arguments that the carrier uses.
    private static var narrowedForCarrier: [Rule] {
        // The upper half of a register that holds an `int` is undefined.
        func allow(_ call: String, _ argument: UInt32, mask: UInt64 = 0xffff_ffff, _ values: UInt64...) -> [Rule] {
            values.map { Rule([call], .allow, [Condition(argument: argument, .masked(mask: mask, value: $0))]) }
        }
        let rules: [[Rule]] = [
            // CLONE_THREAD, without new namespaces.
            allow("clone", 0, mask: 0x7e03_0000, 0x1_0000),
            // CLONE_NEWNET
            allow("setns", 1, 0x4000_0000),
            allow("socket", 0, UInt64(AF_INET), UInt64(AF_INET6)),
            // The options of IP from 64 on include those that replace the rules of iptables.
            allow("setsockopt", 2, mask: 0xffff_ffc0, 0),
            allow("setsockopt", 1, UInt64(SOL_SOCKET), UInt64(IPPROTO_UDP)),
            // Neither O_CREAT nor O_TMPFILE.
            allow("openat", 2, mask: 0x40_0040, 0),
            // TUNSETIFF, TUNSETOFFLOAD, TUNGETIFF, TUNSETVNETHDRSZ, TUNGETDEVNETNS, SIOCGSKNS and SIOCOUTQ.
            allow("ioctl", 1, 0x4004_54ca, 0x4004_54d0, 0x8004_54d2, 0x4004_54d8, 0x54e3, 0x894c, 0x5411),
            // F_DUPFD to F_SETFL, and F_DUPFD_CLOEXEC. F_SETOWN could signal other processes.
            allow("fcntl", 1, 0, 1, 2, 3, 4, 1030),
            // PR_SET_NAME
            allow("prctl", 0, 15),
            allow("sched_setscheduler", 0, 0),
            allow("tgkill", 0, UInt64(getpid())),
        ]
        return rules.flatMap { $0 }
    }
}

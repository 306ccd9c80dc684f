extension SeccompProfile {
    /// Docker's default profile for a container with these capabilities, given by their names (`CAP_SYS_ADMIN`).
    ///
    /// A call that the kernel guards with a capability is allowed if the container has it. Otherwise, calls that reach
    /// beyond its namespaces or have a history of vulnerabilities (keyrings, bpf, userfaultfd, module loading, clock
    /// setting) are denied.
    public static func containerDefault(capabilities: Set<String>) -> SeccompProfile {
        // 32-bit x86's socketcall passes the address family in memory, which a filter cannot inspect. This rule comes
        // first, because libseccomp would otherwise allow socketcall along with each call that it multiplexes.
        var rules = [Rule(["socketcall"], .fail(errno: 38))]
        rules += [Rule(DefaultCalls.everyone), Rule(["process_vm_readv", "process_vm_writev", "ptrace"])]
        rules += personalities
        rules += DefaultCalls.socketFamilies.map { Rule(["socket"], .allow, [Condition(argument: 0, .equal($0))]) }
        let hasAdmin = capabilities.contains("CAP_SYS_ADMIN")
        if !hasAdmin {
            // New namespaces; CLONE_NEWNS | NEWCGROUP | NEWUTS | NEWIPC | NEWUSER | NEWPID | NEWNET.
            rules.append(Rule(["clone"], .allow, [Condition(argument: 0, .masked(mask: 0x7e02_0000, value: 0))]))
            // clone3 passes its flags in memory, which a filter cannot inspect. ENOSYS makes libraries fall back to
            // clone.
            rules.append(Rule(["clone3"], .fail(errno: 38)))
        }
        for (capability, calls) in DefaultCalls.byCapability where capabilities.contains(capability) {
            rules.append(Rule(calls))
        }
        return SeccompProfile(rules: rules)
    }

    /// The allowed arguments of personality(2): PER_LINUX and PER_LINUX32, each with or without UNAME26, and
    /// 0xffffffff, which only queries.
    private static let personalities = [0x0, 0x8, 0x20000, 0x20008, 0xffff_ffff].map { (value: UInt64) in
        Rule(["personality"], .allow, [Condition(argument: 0, .equal(value))])
    }
}

enum DefaultCalls {
    /// Address families from linux/socket.h. Excluded are 38 (AF_ALG), which let programs modify files that they could
    /// only read (CVE-2026-31431), 40 (AF_VSOCK), which reaches a virtual machine's host, and families that Linux has
    /// dropped.
    static let socketFamilies: [UInt64] =
        Array(0...11) + Array(13...18) + [21, 22, 24] + Array(26...33) + [35, 36, 39] + Array(41...45)

    static let byCapability: [(String, [String])] = [
        ("CAP_DAC_READ_SEARCH", ["open_by_handle_at"]),
        (
            "CAP_SYS_ADMIN",
            [
                "bpf", "clone", "clone3", "fanotify_init", "fsconfig", "fsmount", "fsopen", "fspick", "lookup_dcookie",
                "lsm_get_self_attr", "lsm_list_modules", "lsm_set_self_attr", "mount", "mount_setattr", "move_mount",
                "open_tree", "perf_event_open", "quotactl", "quotactl_fd", "setdomainname", "sethostname", "setns",
                "syslog", "umount", "umount2", "unshare",
            ]
        ),
        ("CAP_SYS_BOOT", ["reboot"]),
        ("CAP_SYS_CHROOT", ["chroot"]),
        ("CAP_SYS_MODULE", ["delete_module", "finit_module", "init_module"]),
        ("CAP_SYS_PACCT", ["acct"]),
        ("CAP_SYS_PTRACE", ["kcmp", "pidfd_getfd", "process_madvise"]),
        ("CAP_SYS_RAWIO", ["iopl", "ioperm"]),
        ("CAP_SYS_TIME", ["clock_settime", "clock_settime64", "settimeofday", "stime"]),
        ("CAP_SYS_TTY_CONFIG", ["vhangup"]),
        ("CAP_SYS_NICE", ["get_mempolicy", "mbind", "set_mempolicy", "set_mempolicy_home_node"]),
        ("CAP_SYSLOG", ["syslog"]),
        ("CAP_BPF", ["bpf"]),
        ("CAP_PERFMON", ["perf_event_open"]),
    ]

    static let everyone = files + memory + processes + signals + sockets + time + identity + events + architecture

    private static let files = [
        "access", "cachestat", "chdir", "chmod", "chown", "chown32", "close", "close_range", "copy_file_range", "creat",
        "dup", "dup2", "dup3", "faccessat", "faccessat2", "fadvise64", "fadvise64_64", "fallocate", "fanotify_mark",
        "fchdir", "fchmod", "fchmodat", "fchmodat2", "fchown", "fchown32", "fchownat", "fcntl", "fcntl64", "fdatasync",
        "fgetxattr", "flistxattr", "flock", "fremovexattr", "fsetxattr", "fstat", "fstat64", "fstatat64", "fstatfs",
        "fstatfs64", "fsync", "ftruncate", "ftruncate64", "futimesat", "getcwd", "getdents", "getdents64", "getxattr",
        "getxattrat", "ioctl", "io_cancel", "io_destroy", "io_getevents", "io_pgetevents", "io_pgetevents_time64",
        "io_setup", "io_submit", "lchown", "lchown32", "lgetxattr", "link", "linkat", "listmount", "listxattr",
        "listxattrat", "llistxattr", "_llseek", "lremovexattr", "lseek", "lsetxattr", "lstat", "lstat64", "mkdir",
        "mkdirat", "mknod", "mknodat", "name_to_handle_at", "newfstatat", "_newselect", "open", "openat", "openat2",
        "pipe", "pipe2", "pread64", "preadv", "preadv2", "pwrite64", "pwritev", "pwritev2", "read", "readahead",
        "readlink", "readlinkat", "readv", "removexattr", "removexattrat", "rename", "renameat", "renameat2", "rmdir",
        "sendfile", "sendfile64", "setxattr", "setxattrat", "splice", "stat", "stat64", "statfs", "statfs64",
        "statmount", "statx", "symlink", "symlinkat", "sync", "sync_file_range", "syncfs", "tee", "truncate",
        "truncate64", "umask", "unlink", "unlinkat", "utime", "utimensat", "utimensat_time64", "utimes", "vmsplice",
        "write", "writev",
    ]

    private static let memory = [
        "brk", "madvise", "map_shadow_stack", "membarrier", "memfd_create", "memfd_secret", "mincore", "mlock",
        "mlock2", "mlockall", "mmap", "mmap2", "mprotect", "mremap", "mseal", "msync", "munlock", "munlockall",
        "munmap", "pkey_alloc", "pkey_free", "pkey_mprotect", "process_mrelease", "remap_file_pages",
    ]

    private static let processes = [
        "capget", "capset", "execve", "execveat", "exit", "exit_group", "fork", "futex", "futex_requeue",
        "futex_time64", "futex_wait", "futex_waitv", "futex_wake", "get_robust_list", "get_thread_area", "getcpu",
        "getpgid", "getpgrp", "getpid", "getppid", "getpriority", "getrlimit", "getrusage", "getsid", "gettid",
        "ioprio_get", "ioprio_set", "landlock_add_rule", "landlock_create_ruleset", "landlock_restrict_self",
        "pidfd_open", "pidfd_send_signal", "prctl", "prlimit64", "rseq", "sched_get_priority_max",
        "sched_get_priority_min", "sched_getaffinity", "sched_getattr", "sched_getparam", "sched_getscheduler",
        "sched_rr_get_interval", "sched_rr_get_interval_time64", "sched_setaffinity", "sched_setattr", "sched_setparam",
        "sched_setscheduler", "sched_yield", "seccomp", "set_robust_list", "set_thread_area", "set_tid_address",
        "setpgid", "setpriority", "setrlimit", "setsid", "sysinfo", "times", "ugetrlimit", "uname", "uretprobe",
        "vfork", "wait4", "waitid", "waitpid",
    ]

    private static let signals = [
        "kill", "pause", "restart_syscall", "rt_sigaction", "rt_sigpending", "rt_sigprocmask", "rt_sigqueueinfo",
        "rt_sigreturn", "rt_sigsuspend", "rt_sigtimedwait", "rt_sigtimedwait_time64", "rt_tgsigqueueinfo",
        "sigaltstack",
        "signal", "signalfd", "signalfd4", "sigprocmask", "sigreturn", "tgkill", "tkill",
    ]

    private static let sockets = [
        "accept", "accept4", "bind", "connect", "getpeername", "getsockname", "getsockopt", "listen", "recv",
        "recvfrom", "recvmmsg", "recvmmsg_time64", "recvmsg", "send", "sendmmsg", "sendmsg", "sendto", "setsockopt",
        "shutdown", "socketpair",
    ]

    private static let time = [
        "adjtimex", "alarm", "clock_adjtime", "clock_adjtime64", "clock_getres", "clock_getres_time64", "clock_gettime",
        "clock_gettime64", "clock_nanosleep", "clock_nanosleep_time64", "getitimer", "gettimeofday", "nanosleep",
        "setitimer", "time", "timer_create", "timer_delete", "timer_getoverrun", "timer_gettime", "timer_gettime64",
        "timer_settime", "timer_settime64", "timerfd_create", "timerfd_gettime", "timerfd_gettime64", "timerfd_settime",
        "timerfd_settime64",
    ]

    private static let identity = [
        "getegid", "getegid32", "geteuid", "geteuid32", "getgid", "getgid32", "getgroups", "getgroups32", "getrandom",
        "getresgid", "getresgid32", "getresuid", "getresuid32", "getuid", "getuid32", "setfsgid", "setfsgid32",
        "setfsuid",
        "setfsuid32", "setgid", "setgid32", "setgroups", "setgroups32", "setregid", "setregid32", "setresgid",
        "setresgid32",
        "setresuid", "setresuid32", "setreuid", "setreuid32", "setuid", "setuid32",
    ]

    /// Polling, and System V and POSIX IPC.
    private static let events = [
        "epoll_create", "epoll_create1", "epoll_ctl", "epoll_ctl_old", "epoll_pwait", "epoll_pwait2", "epoll_wait",
        "epoll_wait_old", "eventfd", "eventfd2", "inotify_add_watch", "inotify_init", "inotify_init1",
        "inotify_rm_watch",
        "ipc", "mq_getsetattr", "mq_notify", "mq_open", "mq_timedreceive", "mq_timedreceive_time64", "mq_timedsend",
        "mq_timedsend_time64", "mq_unlink", "msgctl", "msgget", "msgrcv", "msgsnd", "poll", "ppoll", "ppoll_time64",
        "pselect6", "pselect6_time64", "select", "semctl", "semget", "semop", "semtimedop", "semtimedop_time64",
        "shmat",
        "shmctl", "shmdt", "shmget",
    ]

    private static let architecture = [
        "arch_prctl", "arm_fadvise64_64", "arm_sync_file_range", "breakpoint", "cacheflush", "modify_ldt", "set_tls",
        "sync_file_range2",
    ]
}

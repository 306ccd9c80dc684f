// Wrappers for what Swift cannot express or Glibc's Swift module omits: variadic and unwrapped system calls, packed
// structures.
// Every function returns -1 and sets errno on failure, unless its comment says otherwise.
#ifndef CLINUX_H
#define CLINUX_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>
#include <sys/xattr.h>
#include "boringssl_aead.h"
#include "overlay_io.h"

// MARK: Processes

/// fork() with clone3's flags. cgroup_fd: the v2 cgroup directory to create the child in, or -1. pidfd: receives the
/// child's pidfd, or NULL.
pid_t clinux_clone(uint64_t flags, int cgroup_fd, int *pidfd);
/// fork() for a single-threaded process, using the system call that a container's seccomp filter allows.
pid_t clinux_fork(void);
/// Like clinux_fork, but the new process is a child of this process's parent, which reaps it. Return values are as for
/// fork().
pid_t clinux_fork_sibling(void);
int clinux_unshare(int flags);
int clinux_setns(int fd, int flags);
int clinux_pivot_root(const char *new_root, const char *put_old);
int clinux_pidfd_open(pid_t pid);
/// getauxval(3), AT_SECURE: whether this program has more privileges than its caller, in which case the loader has
/// dropped unsafe environment variables.
int clinux_is_secure(void);
/// mallopt(3): the number of arenas, the free space at the top of a heap that triggers trimming, and the size from
/// which a block gets its own mapping.
void clinux_tune_heaps(int count, int trim_bytes, int mapped_bytes);
int clinux_pidfd_send_signal(int pidfd, int signal);
/// Starts the program in executable_fd; argv[0] is only its name. It gets fds[i] as descriptor i, executable_fd as the
/// next one, and no others unless keeps_fds. Signals are unblocked and at their defaults. With an executable_fd of -1,
/// argv[0] is searched in PATH, and ignored signals stay ignored. Returns 0 or an errno value.
int clinux_spawn(
    int executable_fd, char *const argv[], char *const envp[], const int *fds, size_t fd_count, int new_session,
    int keeps_fds, pid_t *pid);
int clinux_prctl(int operation, unsigned long a, unsigned long b, unsigned long c, unsigned long d);
/// Sets the calling thread's three capability sets (version 3: 64 bits).
int clinux_capset(uint64_t effective, uint64_t permitted, uint64_t inheritable);
/// The calling thread's permitted set.
int clinux_capget_permitted(uint64_t *permitted);
/// Sets the calling thread's fsuid and fsgid, and keeps its capabilities.
int clinux_set_file_owner(uid_t id);
int clinux_setgroups(const gid_t *groups, size_t count);
int clinux_setresgid(gid_t gid);
int clinux_setresuid(uid_t uid);
int clinux_sethostname(const char *name, size_t length);
int clinux_setdomainname(const char *name, size_t length);
/// resource: RLIMIT_* number.
int clinux_setrlimit(int resource, uint64_t soft, uint64_t hard);
/// A new anonymous session keyring, so that the host's keys are out of reach.
long clinux_join_new_session_keyring(void);
/// filter: struct sock_filter[], as many bytes as given. flags: SECCOMP_FILTER_FLAG_*.
int clinux_seccomp_install(const void *filter, size_t bytes, unsigned int flags);
int clinux_close_range(unsigned int first, unsigned int last, unsigned int flags);
int clinux_execve(const char *path, char *const argv[], char *const envp[]);
/// Returns freed memory to the kernel and drops the program's text pages from this process. They stay in the page
/// cache, and fault back in on demand.
void clinux_trim_memory(void);
/// malloc_trim(3): returns the free pages of all heaps to the kernel.
void clinux_trim_heaps(void);

// MARK: Terminals

/// Opens the peer of a ptmx descriptor without a path lookup (TIOCGPTPEER, Linux 4.13).
int clinux_terminal_peer(int master);
/// Makes a terminal the controlling terminal of the caller's session, which must have none.
int clinux_terminal_control(int fd);
int clinux_terminal_resize(int fd, uint16_t columns, uint16_t rows);

// MARK: Descriptors and events

int clinux_pipe2(int fds[2], int flags);
int clinux_accept4(int fd, int flags);
int clinux_memfd_create(const char *name, unsigned int flags);
int clinux_eventfd(unsigned int initial, int flags);
int clinux_epoll_create(void);
int clinux_epoll_ctl(int epoll, int operation, int fd, uint32_t events, uint64_t token);

struct clinux_event {
    uint64_t token;
    uint32_t events;
};

/// Writes at most `capacity` (64 at most) events and returns how many.
int clinux_epoll_wait(int epoll, struct clinux_event *events, int capacity, int timeout_milliseconds);
/// Blocks the signals for the calling thread and returns a non-blocking descriptor that delivers them.
int clinux_signalfd(const int *signals, size_t count);
/// Reads the next signal from a signalfd; 0 if none is pending.
int clinux_signalfd_read(int fd);
/// Unblocks every signal and sets every disposition back to the default.
void clinux_reset_signals(void);

// MARK: Sockets

int clinux_socketpair_seqpacket(int fds[2]);
int clinux_socketpair_stream(int fds[2]);
/// A non-blocking Unix socket that is bound to a path but not listening yet.
int clinux_unix_bind(const char *path, int type);
int clinux_unix_listen(const char *path, int type, int backlog);
int clinux_unix_connect(const char *path, int type);
/// name: in the abstract namespace, without the leading NUL byte.
int clinux_unix_connect_abstract(const char *name, int type);
/// Sends one message with at most 16 descriptors (SCM_RIGHTS); never raises SIGPIPE.
ssize_t clinux_send_message(int socket, const void *bytes, size_t count, const int *fds, size_t fd_count, int flags);
/// *fd_count: the capacity of fds on input, the number received on output. On truncation: -1, EMSGSIZE, no descriptors
/// kept.
ssize_t clinux_receive_message(int socket, void *bytes, size_t capacity, int *fds, size_t *fd_count, int flags);
/// IFF_UP on an interface of the calling thread's network namespace.
int clinux_interface_up(const char *name);

/// A non-blocking IPv4 or IPv6 socket bound to a numeric address. type: SOCK_DGRAM, or SOCK_STREAM (then it listens).
int clinux_inet_bind(const char *address, uint16_t port, int type);
/// Like clinux_inet_bind, but IPv6 only: `::` does not include IPv4 addresses.
int clinux_inet6_bind(const char *address, uint16_t port, int type);
/// The size of a `caller`, which holds a datagram's source and local destination. Its bytes are equal within a flow.
#define CLINUX_CALLER_BYTES 48
/// Receives one datagram on a socket from clinux_inet6_bind. caller: a buffer of CLINUX_CALLER_BYTES.
ssize_t clinux_inet6_receive(int fd, void *bytes, size_t capacity, uint8_t *caller);
/// Sends a datagram to a caller, from the address that it sent to.
ssize_t clinux_inet6_answer(int fd, const void *bytes, size_t count, const uint8_t *caller);
/// A non-blocking socket that is connected or connecting to a numeric address.
int clinux_inet_connect(const char *address, uint16_t port, int type);
/// Opens the calling thread's network namespace without /proc. Needs CAP_NET_ADMIN.
int clinux_own_network_namespace(void);
/// As clinux_inet_connect, in the network namespace of another socket. The calling thread stays in its own.
int clinux_inet_connect_beside(int neighbour, const char *address, uint16_t port, int type);
/// One datagram to an IPv4 address and a port in host order.
ssize_t clinux_inet_send(int fd, const void *bytes, size_t count, uint32_t address, uint16_t port);
/// A batch of IPv4 datagrams that are received and answered together: the batch size and the maximum lengths.
enum { CLINUX_DATAGRAMS = 64, CLINUX_QUESTION_BYTES = 4096, CLINUX_ANSWER_BYTES = 1280 };
struct clinux_datagrams;
/// Returns NULL if out of memory.
struct clinux_datagrams *clinux_datagrams_make(void);
void clinux_datagrams_free(struct clinux_datagrams *batch);
/// Receives the pending datagrams and returns their count. Discards the previous batch and its answers.
int clinux_datagrams_receive(struct clinux_datagrams *batch, int fd);
/// A received datagram, truncated to CLINUX_QUESTION_BYTES.
const uint8_t *clinux_datagrams_question(const struct clinux_datagrams *batch, int index, size_t *count);
/// The address and port of a received datagram's sender, in host order.
void clinux_datagrams_sender(const struct clinux_datagrams *batch, int index, uint32_t *address, uint16_t *port);
/// The buffer for the next answer; NULL if the batch is full.
uint8_t *clinux_datagrams_room(struct clinux_datagrams *batch);
/// Queues `count` bytes of the buffer from clinux_datagrams_room for the sender of datagram `index`.
void clinux_datagrams_answer(struct clinux_datagrams *batch, int index, size_t count);
/// Sends the queued answers, and drops those that cannot be sent now.
void clinux_datagrams_send(struct clinux_datagrams *batch, int fd);
/// The port that a socket is bound to, in host order; -1 on failure.
int clinux_inet_port(int fd);
/// A netlink(7) socket with a receive timeout.
int clinux_netlink_open(int protocol, int timeout_milliseconds);

// MARK: Files and mounts

int clinux_openat2(int directory, const char *path, uint64_t flags, uint64_t mode, uint64_t resolve);
int clinux_syncfs(int fd);
/// fallocate(2): frees a range of a file, which then reads as zeros. The file keeps its size.
int clinux_punch_hole(int fd, int64_t offset, int64_t count);
/// sync_file_range(2): writes a file's dirty pages and waits for them. Flushes neither metadata nor the disk's cache.
int clinux_write_back(int fd);
/// statfs(2), f_type: the file system's magic number.
int64_t clinux_file_system_type(int fd);
/// statx(2): 1 if the file is the root of a mount, 0 if not, -1 with errno.
int clinux_is_mount_root(int fd);
/// statx(2): the birth time in nanoseconds since 1970, or 0 if the file system has none.
int64_t clinux_birth_time(int fd);
/// statx(2) with AT_STATX_DONT_SYNC.
int clinux_cached_identity(const char *path, uint64_t *device, uint64_t *inode);
int clinux_open_tree(int directory, const char *path, unsigned int flags);
int clinux_move_mount(int from, int to, unsigned int flags);
int clinux_fsopen(const char *type);
/// command: FSCONFIG_*.
int clinux_fsconfig(int fd, unsigned int command, const char *key, const char *value);
int clinux_fsmount(int fd, unsigned int attributes);
int clinux_mount_setattr(int fd, unsigned int flags, uint64_t set, uint64_t clear, uint64_t propagation);
/// Makes a detached mount and its submounts idmapped.
int clinux_mount_idmap(int fd, int user_namespace);
uint64_t clinux_makedev(unsigned int major, unsigned int minor);
unsigned int clinux_major(uint64_t device);
unsigned int clinux_minor(uint64_t device);

// MARK: BPF

/// Loads struct bpf_insn[] of the given program type; *log (log_capacity bytes) receives the verifier's output on
/// failure.
int clinux_bpf_load(
    unsigned int type, unsigned int attach_type, const void *instructions, size_t count, char *log, size_t log_capacity);
int clinux_bpf_attach_cgroup(int cgroup_fd, int program_fd, unsigned int attach_type, unsigned int flags);

#endif

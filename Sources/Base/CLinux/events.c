#define _GNU_SOURCE
#include "CLinux.h"

#include <errno.h>
#include <fcntl.h>
#include <net/if.h>
#include <signal.h>
#include <stddef.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

int clinux_pipe2(int fds[2], int flags) { return pipe2(fds, flags | O_CLOEXEC); }
int clinux_accept4(int fd, int flags) { return accept4(fd, NULL, NULL, flags | SOCK_CLOEXEC); }
int clinux_memfd_create(const char *name, unsigned int flags) { return memfd_create(name, flags | MFD_CLOEXEC); }
int clinux_eventfd(unsigned int initial, int flags) { return eventfd(initial, flags | EFD_CLOEXEC); }
int clinux_epoll_create(void) { return epoll_create1(EPOLL_CLOEXEC); }

int clinux_epoll_ctl(int epoll, int operation, int fd, uint32_t events, uint64_t token) {
    struct epoll_event event;
    memset(&event, 0, sizeof event);
    event.events = events;
    event.data.u64 = token;
    return epoll_ctl(epoll, operation, fd, &event);
}

int clinux_epoll_wait(int epoll, struct clinux_event *events, int capacity, int timeout_milliseconds) {
    enum { maximum = 64 };
    struct epoll_event raw[maximum];
    int count = epoll_wait(epoll, raw, capacity < maximum ? capacity : maximum, timeout_milliseconds);
    for (int i = 0; i < count; i++) {
        events[i].token = raw[i].data.u64;
        events[i].events = raw[i].events;
    }
    return count;
}

int clinux_signalfd(const int *signals, size_t count) {
    sigset_t set;
    sigemptyset(&set);
    for (size_t i = 0; i < count; i++) sigaddset(&set, signals[i]);
    if (sigprocmask(SIG_BLOCK, &set, NULL) < 0) return -1;
    return signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC);
}

int clinux_signalfd_read(int fd) {
    struct signalfd_siginfo info;
    ssize_t count = read(fd, &info, sizeof info);
    if (count == (ssize_t)sizeof info) return (int)info.ssi_signo;
    return count < 0 && errno != EAGAIN && errno != EINTR ? -1 : 0;
}

int clinux_socketpair_seqpacket(int fds[2]) { return socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, fds); }
int clinux_socketpair_stream(int fds[2]) { return socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds); }

// A path ends with a NUL byte. An abstract name starts with one, and its end is given by the address length (unix(7)).
static socklen_t unix_address(const char *name, int is_abstract, struct sockaddr_un *address) {
    size_t length = strlen(name) + 1;
    if (length > sizeof address->sun_path) {
        errno = ENAMETOOLONG;
        return 0;
    }
    memset(address, 0, sizeof *address);
    address->sun_family = AF_UNIX;
    memcpy(address->sun_path + is_abstract, name, length - 1);
    return (socklen_t)(offsetof(struct sockaddr_un, sun_path) + length);
}

static int close_keeping_errno(int fd) {
    int saved = errno;
    close(fd);
    errno = saved;
    return -1;
}

int clinux_unix_bind(const char *path, int type) {
    struct sockaddr_un address;
    socklen_t length = unix_address(path, 0, &address);
    if (length == 0) return -1;
    int fd = socket(AF_UNIX, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0) return -1;
    if (bind(fd, (struct sockaddr *)&address, length) < 0) return close_keeping_errno(fd);
    return fd;
}

int clinux_unix_listen(const char *path, int type, int backlog) {
    int fd = clinux_unix_bind(path, type);
    if (fd >= 0 && listen(fd, backlog) < 0) return close_keeping_errno(fd);
    return fd;
}

static int connect_unix(const char *name, int is_abstract, int type) {
    struct sockaddr_un address;
    socklen_t length = unix_address(name, is_abstract, &address);
    if (length == 0) return -1;
    int fd = socket(AF_UNIX, type | SOCK_CLOEXEC, 0);
    if (fd < 0) return -1;
    if (connect(fd, (struct sockaddr *)&address, length) < 0) return close_keeping_errno(fd);
    return fd;
}

int clinux_unix_connect(const char *path, int type) { return connect_unix(path, 0, type); }
int clinux_unix_connect_abstract(const char *name, int type) { return connect_unix(name, 1, type); }

enum { maximum_descriptors = 16 };

union control_buffer {
    char bytes[CMSG_SPACE(sizeof(int) * maximum_descriptors)];
    struct cmsghdr alignment;
};

ssize_t clinux_send_message(int socket, const void *bytes, size_t count, const int *fds, size_t fd_count, int flags) {
    struct iovec vector = {(void *)(uintptr_t)bytes, count};
    struct msghdr message;
    memset(&message, 0, sizeof message);
    message.msg_iov = &vector;
    message.msg_iovlen = 1;
    union control_buffer control;
    if (fd_count > maximum_descriptors) {
        errno = EINVAL;
        return -1;
    }
    if (fd_count > 0) {
        memset(&control, 0, sizeof control);
        message.msg_control = control.bytes;
        message.msg_controllen = CMSG_SPACE(sizeof(int) * fd_count);
        struct cmsghdr *header = CMSG_FIRSTHDR(&message);
        header->cmsg_level = SOL_SOCKET;
        header->cmsg_type = SCM_RIGHTS;
        header->cmsg_len = CMSG_LEN(sizeof(int) * fd_count);
        memcpy(CMSG_DATA(header), fds, sizeof(int) * fd_count);
    }
    return sendmsg(socket, &message, flags | MSG_NOSIGNAL);
}

ssize_t clinux_receive_message(int socket, void *bytes, size_t capacity, int *fds, size_t *fd_count, int flags) {
    struct iovec vector = {bytes, capacity};
    union control_buffer control;
    struct msghdr message;
    memset(&message, 0, sizeof message);
    message.msg_iov = &vector;
    message.msg_iovlen = 1;
    message.msg_control = control.bytes;
    message.msg_controllen = sizeof control.bytes;
    size_t room = *fd_count, kept = 0;
    *fd_count = 0;
    ssize_t count = recvmsg(socket, &message, flags | MSG_CMSG_CLOEXEC);
    if (count < 0) return -1;
    int truncated = (message.msg_flags & (MSG_TRUNC | MSG_CTRUNC)) != 0;
    for (struct cmsghdr *header = CMSG_FIRSTHDR(&message); header != NULL; header = CMSG_NXTHDR(&message, header)) {
        if (header->cmsg_level != SOL_SOCKET || header->cmsg_type != SCM_RIGHTS) continue;
        size_t here = (header->cmsg_len - CMSG_LEN(0)) / sizeof(int);
        for (size_t i = 0; i < here; i++) {
            int fd;
            memcpy(&fd, CMSG_DATA(header) + i * sizeof(int), sizeof fd);
            if (kept < room && !truncated) {
                fds[kept++] = fd;
            } else {
                close(fd);
                truncated = 1;
            }
        }
    }
    if (truncated) {
        for (size_t i = 0; i < kept; i++) close(fds[i]);
        errno = EMSGSIZE;
        return -1;
    }
    *fd_count = kept;
    return count;
}

int clinux_interface_up(const char *name) {
    struct ifreq request;
    memset(&request, 0, sizeof request);
    if (strlen(name) >= sizeof request.ifr_name) {
        errno = ENAMETOOLONG;
        return -1;
    }
    strcpy(request.ifr_name, name);
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return -1;
    if (ioctl(fd, SIOCGIFFLAGS, &request) < 0) return close_keeping_errno(fd);
    request.ifr_flags |= IFF_UP;
    if (ioctl(fd, SIOCSIFFLAGS, &request) < 0) return close_keeping_errno(fd);
    return close(fd);
}

// The C parts of the overlay's data path: batched UDP with segmentation offload, TAP descriptors, and polling.
// Every function returns a negative errno value on failure, unless its comment says otherwise.
#ifndef OVERLAY_IO_H
#define OVERLAY_IO_H

#include <stddef.h>
#include <stdint.h>

// MARK: UDP

/// The offloads that the kernel supports on a UDP socket.
enum {
    OVERLAY_UDP_SEGMENT = 1, ///< one send of many datagrams (Linux 4.18)
    OVERLAY_UDP_GRO = 2,     ///< one receive of many datagrams (Linux 5.0)
};

/// Makes the socket non-blocking, close-on-exec, with large buffers, fragmenting what exceeds a link's MTU (no path MTU
/// discovery: a tunnel must not lose packets to it). Returns OVERLAY_UDP_* bits.
int overlay_udp_prepare(int fd, int buffer_bytes);

/// The socket's address family, AF_INET or AF_INET6.
int overlay_udp_family(int fd);

/// An IPv4 (16 bytes) or IPv6 (28 bytes) socket address; address in network order, 4 or 16 bytes. Returns its length.
/// On an AF_INET6 socket an IPv4 address is written in its mapped form.
int overlay_udp_address(int family, const uint8_t *address, int address_bytes, uint16_t port, void *storage);

/// Opens a socket on an IPv4 address (network order).
int overlay_udp_open(const uint8_t address[4], uint16_t port);

/// Opens another socket at the address of a bound one; the caller must be in its network namespace. Until
/// ``overlay_udp_steer`` is called, the kernel distributes datagrams by sender.
int overlay_udp_join(int fd);

/// Steers each datagram to the socket whose index, in join order, equals the payload byte at offset `byte`; values of
/// `count` or more go to the first socket. Also applies to sockets that join later.
int overlay_udp_steer(int fd, int byte, int count);

struct overlay_send {
    const void *base;
    uint32_t length;
    /// If nonzero, the buffer holds consecutive datagrams of this size; the last may be shorter.
    uint32_t segment_bytes;
    const void *address;
    uint32_t address_bytes;
};

/// Sends up to 64 items in one call; returns how many went out, at least one.
int overlay_udp_send(int fd, const struct overlay_send *items, int count);

struct overlay_receive {
    void *base;
    uint32_t capacity;
    uint32_t length;
    /// If nonzero, the buffer holds consecutive datagrams of this size; the last may be shorter.
    uint32_t segment_bytes;
    /// Set if the datagram was longer than the buffer.
    uint32_t truncated;
    /// The sender, in host order. An IPv4 address, also a mapped one, is the lower half of `source_low`.
    uint16_t source_port;
    uint16_t source_is_ipv6;
    uint64_t source_high;
    uint64_t source_low;
};

/// Receives into up to 64 slots in one call; returns how many were filled, -EAGAIN when there is nothing.
int overlay_udp_receive(int fd, struct overlay_receive *slots, int count);

// MARK: TAP

/// The offloads that a TAP accepted; the kernel does the work for the others itself.
enum {
    OVERLAY_TAP_CHECKSUM = 1,
    OVERLAY_TAP_TCP = 2, ///< TCP super-frames over IPv4
    OVERLAY_TAP_UDP = 4, ///< UDP super-frames (Linux 6.2)
};

/// Bytes of struct virtio_net_hdr in front of each frame.
#define OVERLAY_VNET_BYTES 10

/// Opens or creates a TAP (IFF_NO_PI, IFF_VNET_HDR), non-blocking, close-on-exec. `has_queues`: create it with
/// IFF_MULTI_QUEUE. Opening an existing multi-queue TAP adds a queue.
int overlay_tap_open(const char *name, int has_queues);
/// Opens another queue of a TAP in any network namespace; -EOPNOTSUPP if it is single-queue.
int overlay_tap_join(int fd);

/// The kernel's release, such as "6.1.0-18-amd64", in a static buffer. Never null.
const char *overlay_kernel_release(void);
/// Sets whether the interface persists after its last descriptor closes.
int overlay_tap_persist(int fd, int persist);
/// Sets non-blocking mode, the 10-byte header and all available offloads. Returns OVERLAY_TAP_* bits; -EINVAL without
/// IFF_VNET_HDR.
int overlay_tap_prepare(int fd);

struct overlay_slice {
    const void *base;
    size_t length;
};

/// One frame from many pieces (at most 128), the virtio_net_hdr first.
long overlay_tap_write(int fd, const struct overlay_slice *slices, int count);
/// One frame, the virtio_net_hdr first; -EAGAIN when there is none.
long overlay_tap_read(int fd, void *base, size_t capacity);

// MARK: Readiness

int overlay_poll_open(void);
/// overlay_poll_wait returns `token` when the descriptor is readable.
int overlay_poll_add(int poll, int fd, uint64_t token);
int overlay_poll_remove(int poll, int fd);
/// Returns how many tokens were written; 0 on timeout or a signal.
int overlay_poll_wait(int poll, uint64_t *tokens, int capacity, int timeout_milliseconds);
/// Waits until a descriptor is writable; 0 on timeout.
int overlay_wait_writable(int fd, int timeout_milliseconds);
int overlay_wakeup_open(void);
void overlay_wakeup_signal(int fd);
void overlay_wakeup_clear(int fd);
int overlay_duplicate(int fd);
void overlay_close(int fd);

#endif

import CLinux
import Glibc
import OverlayProtocol
import Primitives

/// Outgoing datagrams. They are sealed contiguously, so that equal-sized ones to one peer leave in a single UDP_SEGMENT
/// send.
struct SendBatch: ~Copyable {
    private struct Item {
        var offset: Int
        var length: Int
        var segmentBytes: Int
        var count: Int
        var lastBytes: Int
        var slot: Int
    }

    private let socket: Int32
    private let family: Int32
    private let arena: UnsafeMutableRawBufferPointer
    private let raw: UnsafeMutablePointer<overlay_send>
    private var addresses: UnsafeMutableRawBufferPointer
    /// The length of each slot's address. The last slot is for endpoints that no peer uses yet.
    private var addressBytes: [UInt32] = [0]
    private var slots: [UnderlayEndpoint: Int] = [:]
    private var items: [Item] = []
    private var used = 0
    private var canSegment: Bool
    private(set) var datagrams: UInt64 = 0
    private(set) var calls: UInt64 = 0
    private(set) var failedDatagrams: UInt64 = 0

    init(socket: Int32, family: Int32, canSegment: Bool) {
        self.socket = socket
        self.family = family
        self.canSegment = canSegment
        arena = .allocate(byteCount: DataplaneLimits.sendArenaBytes, alignment: 64)
        raw = .allocate(capacity: DataplaneLimits.sendItems)
        addresses = .allocate(byteCount: DataplaneLimits.addressSlotBytes, alignment: 8)
        items.reserveCapacity(DataplaneLimits.sendItems)
    }

    deinit {
        arena.deallocate()
        raw.deallocate()
        addresses.deallocate()
    }

    /// Flushes the batch and sets the peers' addresses, by peer index. An address that the socket cannot reach gets an
    /// empty slot, and datagrams to it are dropped.
    mutating func setEndpoints(_ endpoints: [UnderlayEndpoint]) {
        flush()
        addresses.deallocate()
        addresses = .allocate(byteCount: (endpoints.count + 1) * DataplaneLimits.addressSlotBytes, alignment: 8)
        addressBytes = Array(repeating: 0, count: endpoints.count + 1)
        slots.removeAll(keepingCapacity: true)
        for (index, endpoint) in endpoints.enumerated() {
            store(endpoint, in: index)
            slots[endpoint] = index
        }
    }

    private mutating func store(_ endpoint: UnderlayEndpoint, in slot: Int) {
        let storage = addresses.baseAddress.map { $0 + slot * DataplaneLimits.addressSlotBytes }
        let bytes = endpoint.addressBytes
        let length = overlay_udp_address(family, bytes, Int32(bytes.count), endpoint.port, storage)
        addressBytes[slot] = UInt32(max(0, length))
    }

    /// Returns a buffer for a datagram of `length` bytes, flushing first if the batch is full.
    mutating func room(_ length: Int) -> UnsafeMutableRawBufferPointer {
        if used + length > arena.count || items.count == DataplaneLimits.sendItems { flush() }
        return UnsafeMutableRawBufferPointer(rebasing: arena[used..<min(arena.count, used + length)])
    }

    /// Queues the first `length` bytes of the buffer from ``room(_:)`` as a datagram for the peer with this index.
    @inline(__always)
    mutating func commit(_ length: Int, peer slot: Int) {
        let offset = used
        used += length
        datagrams += 1
        if canSegment, let last = items.indices.last {
            let item = items[last]
            if item.slot == slot, item.lastBytes == item.segmentBytes, length <= item.segmentBytes,
                item.count < DataplaneLimits.segmentsPerItem, item.length + length <= DataplaneLimits.bytesPerItem
            {
                items[last].length += length
                items[last].count += 1
                items[last].lastBytes = length
                return
            }
        }
        items.append(
            Item(offset: offset, length: length, segmentBytes: length, count: 1, lastBytes: length, slot: slot))
    }

    /// Queues a copy of a finished datagram.
    mutating func append(_ datagram: [UInt8], to endpoint: UnderlayEndpoint) {
        guard datagram.count <= DataplaneLimits.bytesPerItem else {
            failedDatagrams += 1
            return
        }
        room(datagram.count).copyBytes(from: datagram)
        if let slot = slots[endpoint] { return commit(datagram.count, peer: slot) }
        store(endpoint, in: addressBytes.count - 1)
        commit(datagram.count, peer: addressBytes.count - 1)
        flush()
    }

    /// Sends everything, waiting a short while when the kernel's buffer is full.
    mutating func flush() {
        var first = 0
        while first < items.count {
            let count = items.count - first
            for index in 0..<count { raw[index] = sendItem(items[first + index]) }
            calls += 1
            let sent = overlay_udp_send(socket, raw, Int32(count))
            if sent > 0 {
                first += Int(sent)
            } else if recover(from: -sent, items[first]) {
                first += 1
            }
        }
        items.removeAll(keepingCapacity: true)
        used = 0
    }

    /// Handles a send error. Returns true if the item was sent another way or dropped, and false to retry it.
    private mutating func recover(from error: Int32, _ item: Item) -> Bool {
        switch error {
        case EAGAIN, ENOBUFS:
            if error == EAGAIN, overlay_wait_writable(socket, DataplaneLimits.sendWaitMilliseconds) > 0 { return false }
            failedDatagrams += UInt64(item.count)
            return true
        case EIO, EINVAL, EMSGSIZE, EOPNOTSUPP:
            // EIO: the route's device has no checksum offload, so it never segments (udp_send_skb). EINVAL, EMSGSIZE: a
            // segment exceeds this link's MTU; sent singly, the datagrams are fragmented.
            if error == EIO || error == EOPNOTSUPP { canSegment = false }
            sendOneByOne(item)
            return true
        default:
            failedDatagrams += UInt64(item.count)
            return true
        }
    }

    private mutating func sendOneByOne(_ item: Item) {
        var offset = 0
        while offset < item.length {
            let length = min(item.segmentBytes, item.length - offset)
            let single = Item(
                offset: item.offset + offset, length: length, segmentBytes: length, count: 1, lastBytes: length,
                slot: item.slot)
            var send = sendItem(single)
            if overlay_udp_send(socket, &send, 1) <= 0 { failedDatagrams += 1 }
            offset += length
        }
    }

    private func sendItem(_ item: Item) -> overlay_send {
        let base = arena.baseAddress.map { UnsafeRawPointer($0 + item.offset) }
        let address = addresses.baseAddress.map {
            UnsafeRawPointer($0 + item.slot * DataplaneLimits.addressSlotBytes)
        }
        return overlay_send(
            base: base, length: UInt32(item.length), segment_bytes: item.count > 1 ? UInt32(item.segmentBytes) : 0,
            address: address, address_bytes: addressBytes[item.slot])
    }
}

extension UnderlayEndpoint {
    /// In network order.
    fileprivate var addressBytes: [UInt8] {
        switch address {
        case .v4(let address): address.bytes
        case .v6(let address): address.bytes
        }
    }
}

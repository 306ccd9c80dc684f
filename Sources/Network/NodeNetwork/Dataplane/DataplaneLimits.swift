/// Limits of the data path.
enum DataplaneLimits {
    /// Buffer size for one TAP read: the virtio header, the Ethernet header and the largest IPv4 packet.
    static let tapReadBytes = 10 + 14 + 65_535
    /// Reads from one TAP in a row before the other descriptors have their turn.
    static let tapReadsPerTurn = 16
    static let receiveSlots = 16
    /// The largest UDP payload, GRO included.
    static let receiveSlotBytes = 65_536
    /// Receive calls in a row before the TAPs have their turn.
    static let receivesPerTurn = 4
    /// Buffer size for the sealed datagrams of one sendmmsg.
    static let sendArenaBytes = 1 << 20
    static let sendItems = 64
    /// UDP_MAX_SEGMENTS of Linux before 6.9.
    static let segmentsPerItem = 64
    /// A UDP_SEGMENT send must fit one UDP datagram's length field, over IPv6 too.
    static let bytesPerItem = 65_000
    static let socketBufferBytes = 8 << 20
    /// How long to wait on a full kernel send buffer before dropping a datagram.
    static let sendWaitMilliseconds: Int32 = 20
    static let coalescedSegments = 64
    static let coalescedSlices = 1 + coalescedSegments
    /// The maximum of IPv4's total length field.
    static let largestPacketBytes = 65_535
    static let largestHeaderBytes = 14 + 60 + 60
    static let pollEvents = 64
    /// Buffer size for packets passed to another thread, enough for several of the largest.
    static let parcelBytes = 256 << 10
    /// Parcels queued for one thread. Further ones are dropped.
    static let waitingParcels = 32
    /// Maximum rounds in which a stopping thread drains its descriptors. It is bounded because new packets may keep
    /// arriving.
    static let lastTurns = 64
    /// CPUs per data path thread. Containers and the kernel also need CPU time for each byte.
    static let processorsPerThread = 2
    static let threads = 8
    static let addressSlotBytes = 32
    /// Parameters of the cipher benchmark at startup.
    static let trialPacketBytes = 1_400
    static let trialPackets = 32
    static let trialRounds = 5
}

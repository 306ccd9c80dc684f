import FirewallRules
import Primitives

/// Limits, names and fixed addresses of a node's network.
enum NetworkLimits {
    /// How long a task waits for the managers' view of its networks.
    static let viewSeconds = 8
    static let viewPollMilliseconds = 20
    /// How long a check that has found differences waits for changes under way, before it compares again.
    static let settleMilliseconds = 250
    /// How long a new container waits until the containers of an earlier run are taken over.
    static let restoreSeconds = 30
    /// Interval of the periodic comparison of the kernel's state with the desired state.
    static let repairSeconds = 10
    /// The number of recent repairs that are kept for reporting.
    static let repairs = 20
    /// Polling interval for detecting that another program has made the host a router. Its packets are dropped until
    /// then.
    static let routerPollSeconds = 1
    /// Polling interval for the listeners on ports that were left to host programs.
    static let listenerPollSeconds = 5
    /// How long a service keeps a port that none of its tasks publishes. It exceeds the managers' restart delay for a
    /// task that keeps failing.
    static let releasedPortSeconds = 90
    /// Maximum size of a kernel socket table, at about 150 bytes per socket.
    static let socketTableBytes = 64 << 20
    static let socketTablePieceBytes = 1 << 16
    /// Up to this many flows of a namespace are read unfiltered, which takes about as long as a walk of the kernel's table.
    static let fewFlows: Int = 2_000
    /// Delay between a rule change and the conntrack sweep. Changes during the delay wait for the next sweep.
    static let sweepDelayMicroseconds: UInt32 = 100_000
    /// How long an ended container's last packets are still delivered. Its remaining connections are reset afterwards.
    static let lastPacketsSeconds = 3
    /// How long two replicas of a stack are unready before they count as waiting for each other.
    static let unreadyDeadlockSeconds = 60
    /// Minimum delay before the node applies its own changes to the view, so that many exits cause one update.
    static let viewRefreshMilliseconds = 100
    /// Conntrack timeout of an idle UDP flow that has seen traffic in both directions.
    static let datagramFlowSeconds = 300
    /// Timeout for probing a node that the managers have lost. The kernel retransmits the SYN after 1 s and 3 s.
    static let silenceSeconds = 5
    /// tcpmux (RFC 1078), which nothing in a node's namespace serves.
    static let unservedPort: UInt16 = 1
    /// How long a node waits for the round trip that a handover needs, and how often it looks for the answer.
    static let roundTripTimeout = Duration.seconds(3)
    static let roundTripPoll = Duration.milliseconds(5)
    /// Time that a network check waits for the answers on idle paths.
    static let pathTestTimeout = Duration.seconds(1)
    static let pathTestInterval = Duration.milliseconds(100)
    /// Maximum number of reconciliation rounds. Each round performs the steps that the previous one made possible.
    static let reconcileRounds = 6
    static let storedViewBytes = 64 << 20
    /// The node's overlay key, in the run directory.
    static let keyFile = "overlay.key"
    static let resolverFileBytes = 1 << 16

    /// The resolver's first port in a container, above the kernel's ephemeral range (60999). Higher ports are tried if
    /// it is taken.
    static let firstResolverPort: UInt16 = 61_053
    static let resolverPorts: UInt16 = 16
    /// Batches of up to 64 queries read from one container before the others get their turn.
    static let queryBatches = 4
    /// TCP connections of one container to its resolver; each costs a descriptor and some buffers.
    static let nameConnectionsPerContainer = 16
    static let nameConnectionSeconds: Int64 = 10

    /// The two ends of the veth to the host: the host's and the node namespace's.
    static let hostLink = HostFirewall.link
    static let uplink = "uplink"
    /// The node-local bridge for tasks without a cluster network. Its subnet is link-local, like the uplink's.
    static let localBridge = "local"
    static let uplinkMTU: UInt32 = 1_500
    /// The number of peers whose routes are checked for the underlay MTU. Usually all share one route.
    static let probedRoutes = 64
    static let table = "ip swarm"
    static let ipv6Table = "ip6 swarm"
    /// The host's forwarding table. It exists only while the host forwards for containers and nothing else.
    static let forwardingTable = "ip swarm_forward"
    static let ipv6ForwardingTable = "ip6 swarm_forward"
    /// The table of ``IngressIsolation``, in the node's namespace.
    static let isolationTable = "bridge swarm"
    /// The table of ``EgressFilter`` in the node's namespace, and of ``ClientFilter`` in the host's.
    static let guardTable = "inet swarm_guard"
    static let markingTable = "bridge swarm_guard"
    /// The most records of refused traffic for each guard and IP version, and their lifetime after the last packet.
    static let refusals = 1_024
    static let refusalSeconds = 3_600
    /// The common address, then those of AWS, Google, Azure, Alibaba, Tencent, Oracle, Scaleway and Linode.
    static let metadataAddresses = """
        169.254.169.254 169.254.170.2 fd00:ec2::254 fd20:ce::254 168.63.129.16 100.100.100.200 169.254.0.23
        192.0.0.192 fd00:c1::a9fe:a9fe 169.254.42.42 fd00:42::42 fd00:a9fe:a9fe::1
        """
    static let containerTable = "ip swarm_dns"
    /// The table for virtual IPs. It is in each container's namespace, like `containerTable`.
    static let servicesTable = "ip swarm_services"
    static let ipv6ServicesTable = "ip6 swarm_services"
    /// The table of ``HostNameFallback``, in a task's namespace.
    static let hostNameTable = "ip swarm_hostname"
    /// The nftables generation id of a new namespace.
    static let firstRulesGeneration: UInt32 = 1
    static let resolverAddress = "127.0.0.11"
    /// The kernel's ephemeral ports (ip_local_port_range).
    static let freePorts: ClosedRange<UInt16> = 32_768...60_999
    /// Inner ports in the node's namespace, for published ports that cannot use their own number. See ``InnerPorts``.
    static let innerPorts: ClosedRange<UInt16> = 20_000...65_535

    static let hostAddress = IPv4Address(169, 254, 57, 1)
    static let nodeAddress = HostFirewall.nodeAddress
    static let everywhere = IPv4Network(address: IPv4Address(value: 0), prefixLength: 0)
    static let uplinkPrefix: UInt8 = 30
    /// The subnet of `hostAddress` and `nodeAddress`, in nft(8) notation.
    static let uplinkNetwork = "169.254.57.0/30"
    /// The uplink's IPv6 addresses. Link-local addresses cannot be forwarded, so these use a unique local prefix (RFC
    /// 4193): "swarm" in ASCII.
    static let hostIPv6 = IPv6Address(high: 0xfd73_7761_726d_0057, low: 1)
    static let nodeIPv6 = IPv6Address(high: 0xfd73_7761_726d_0057, low: 2)
    static let everywhereIPv6 = IPv6Network(address: IPv6Address(high: 0, low: 0), prefixLength: 0)
    static let uplinkIPv6Prefix: UInt8 = 126
    static let uplinkIPv6Network = "fd73:7761:726d:57::/126"
    static let localGateway = IPv4Address(169, 254, 60, 1)
    static let localPrefix: UInt8 = 22
}

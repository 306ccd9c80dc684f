enum SwitchboardLimits {
    static let ticketBytes = 16
    /// Time for each end to present its ticket.
    static let ticketLifetime = WireLimits.linkConnect
    /// Connections that a manager carries or expects, for one caller and for all. Each takes two descriptors.
    static let connectionsPerCaller = 512
    static let connections = 2_048
    /// Tickets that wait to be sent to one node.
    static let queuedTickets = 256
    /// Timeout for a manager's answer with a ticket.
    static let answerTimeout = Duration.seconds(2)
    /// Head start of a node's public address over its private one.
    static let privateAddressDelay = Duration.milliseconds(250)
    /// Head start of both addresses over the managers. It covers a handshake between continents.
    static let detourDelay = Duration.seconds(1)
    /// How long tunnels try the managers first after a direct attempt has lost. One command opens several tunnels.
    static let detourMemory = Duration.seconds(30)
    /// Interval at which a node compares the managers that it attends with the current ones, and retries lost ones.
    static let attendInterval = Duration.milliseconds(500)
}

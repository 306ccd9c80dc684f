/// Selects the source address that tasks see for connections to a port published on all nodes.
///
/// Configured with a label, which every client passes through unchanged.
public enum ClientAddress {
    public static let label = OwnLabel.clientAddress.name
    /// Preserves the client's address: only nodes with a task accept connections, and each forwards only to its own
    /// tasks. Without the label all nodes accept, and a task sees the address of the accepting node, unless it runs on
    /// that node.
    public static let keep = "keep"
}

extension ServiceSpec {
    public var keepsClientAddress: Bool { labels[ClientAddress.label] == ClientAddress.keep }
}

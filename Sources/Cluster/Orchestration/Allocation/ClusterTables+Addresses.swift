public import ClusterModel
public import ClusterState
public import Primitives

extension ClusterTables {
    /// The addresses of a network that the allocator has given out or reserved, in ascending order.
    public func addressesInUse(in network: NetworkID) -> [IPv4Address] {
        AddressBook(self, cursors: [:]).used(in: network).sorted().map { IPv4Address(value: $0) }
    }
}

import ClusterModel
import DoorProxy
import NodeExchange
import Primitives

extension NodeNetwork.Part {
    /// Nil while the front door is off, and until the managers have sent their orders.
    var door: DoorOrder? {
        for case .door(let door) in httpOrders ?? [] { return door }
        return nil
    }
}

extension NodeNetwork {
    /// The path of the access log, for readers. A node that has not heard from the managers yet shows what it has.
    ///
    /// - Throws: ``Failure`` `failedPrecondition` if the managers' orders are to write none.
    public func accessLogFile() throws -> String {
        if let part, part.httpOrders != nil, let reason = NodeNetwork.reasonForNoAccessLog(part.door) {
            throw Failure(.failedPrecondition, reason)
        }
        return accessLog.file.path
    }

    static func reasonForNoAccessLog(_ door: DoorOrder?) -> String? {
        guard let door else {
            return "the reverse proxy is off, because no service has a host name: give one `x-http` or `--http`"
        }
        guard door.settings.hasAccessLog else {
            return "the access log is off: turn it on with \(Remedy.enableAccessLog)"
        }
        if door.isEntry { return nil }
        return "the node is no entry node, so it logs no requests: on a manager, \(Remedy.inspectDoor) shows the "
            + "entry nodes, and \(Remedy.showAccessLog) the log of one"
    }
}

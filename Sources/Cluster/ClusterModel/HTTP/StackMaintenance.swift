public import Primitives

/// Makes the front door answer a stack's routes with 503. It is part of no spec, so no deployment or rollback ends it.
public struct StackMaintenance: Hashable, Sendable {
    public var since: Timestamp
    /// HTML; empty for the default page.
    public private(set) var page = ""
    /// The addresses and subnets of the clients that still reach the tasks.
    public private(set) var allowed: [String] = []

    public init(since: Timestamp) { self.since = since }

    /// Nil keeps a setting.
    public mutating func change(page: String?, allowed: [String]?) throws(Failure) {
        if let page {
            guard page.utf8.count <= ModelLimits.pageBytes else {
                throw Failure(
                    .invalidArgument,
                    "the page has \(page.utf8.count) bytes, more than the limit of \(ModelLimits.pageBytes): "
                        + "load its images and styles from another host")
            }
            self.page = page
        }
        guard let allowed else { return }
        self.allowed = try allowed.isEmpty ? [] : HTTPRoute.addresses(allowed.joined(separator: ","))
    }
}

extension StackMaintenance: StructMessage {
    public static let blank = StackMaintenance(since: .zero)

    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        try coder.field(1, "since", &since)
        try coder.field(2, "page", &page)
        try coder.list(3, "allowed", &allowed)
    }
}
